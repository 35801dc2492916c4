package kv

import (
	"log/slog"
	"runtime/debug"
)

// wakeup wakes a goroutine. The signals that arrive while that goroutine is busy count as one.
type wakeup chan struct{}

func newWakeup() wakeup { return make(wakeup, 1) }

func (w wakeup) signal() {
	select {
	case w <- struct{}{}:
	default:
	}
}

// callbackQueue runs the application's callbacks in order and in the background, so that a callback can use or close
// the client. A panic in a callback is logged, and ends no job (rule 19.3). It is not safe for concurrent use.
type callbackQueue struct {
	// last is closed when the latest callback has returned.
	last chan struct{}
}

func (q *callbackQueue) add(callback func(error), argument error) {
	previous := q.last
	done := make(chan struct{})
	q.last = done
	go func() {
		defer close(done)
		defer func() {
			if reason := recover(); reason != nil {
				slog.Error("a callback of the Sundial client has panicked", "panic", reason, "stack", string(debug.Stack()))
			}
		}()
		if previous != nil {
			<-previous
		}
		callback(argument)
	}()
}
