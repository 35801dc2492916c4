package kv

import (
	"slices"
	"sync"
)

// pendingWrites lets a release wait for the writes that began before it. A write allocates nothing here.
type pendingWrites struct {
	mu sync.Mutex
	// last is the number of the latest write.
	last    uint64
	count   int
	waiters []*writeWaiter
}

type writeWaiter struct {
	// count is how many writes with a number up to last are still pending.
	count int
	last  uint64
	done  chan struct{}
}

// begin returns the number to pass to end.
func (p *pendingWrites) begin() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count++
	p.last++
	return p.last
}

func (p *pendingWrites) end(number uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count--
	for _, waiter := range p.waiters {
		if number > waiter.last {
			continue
		}
		if waiter.count--; waiter.count == 0 {
			close(waiter.done)
		}
	}
	p.waiters = slices.DeleteFunc(p.waiters, func(waiter *writeWaiter) bool { return waiter.count == 0 })
}

// finished returns a channel that is closed when the writes that are pending now have ended, or nil if there are none.
func (p *pendingWrites) finished() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.count == 0 {
		return nil
	}
	waiter := &writeWaiter{count: p.count, last: p.last, done: make(chan struct{})}
	p.waiters = append(p.waiters, waiter)
	return waiter.done
}
