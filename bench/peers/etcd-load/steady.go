package main

import (
	"context"
	"math/rand"
	"sync"
	"syscall"
	"time"
)

// callTiming is the CallTiming of harness/work.ts.
type callTiming struct {
	StartedMs  float64 `json:"startedMs"`
	FinishedMs float64 `json:"finishedMs"`
}

// sleepUntil avoids time.Sleep, which can be a millisecond late.
func sleepUntil(moment time.Time) {
	for left := time.Until(moment); left > 0; left = time.Until(moment) {
		duration := syscall.NsecToTimespec(left.Nanoseconds())
		_ = syscall.Nanosleep(&duration, nil) // The loop continues an interrupted sleep.
	}
}

// runSteadily starts a call every millisecond, and measures each call from its scheduled time.
func (w *work) runSteadily(ctx context.Context, ms int) workDone {
	calls := make([]callTiming, ms)
	var all sync.WaitGroup
	w.valueBytes.Store(0)
	first := time.Now()
	for i := range calls {
		scheduled := first.Add(time.Duration(i) * time.Millisecond)
		sleepUntil(scheduled)
		all.Add(1)
		go func(i int) {
			defer all.Done()
			calls[i].StartedMs = time.Since(scheduled).Seconds() * 1000
			if i%2 == 0 {
				must(0, w.operate(ctx, i))
			} else {
				w.read(ctx, w.key(rand.Intn(w.Keys)))
			}
			calls[i].FinishedMs = time.Since(scheduled).Seconds() * 1000
		}(i)
	}
	all.Wait()
	return workDone{Operations: int64(ms), Seconds: float64(ms) / 1000, ValueBytes: w.valueBytes.Load(), Calls: calls}
}
