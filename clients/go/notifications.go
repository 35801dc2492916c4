package kv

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
// the client. It is not safe for concurrent use.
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
		if previous != nil {
			<-previous
		}
		callback(argument)
	}()
}
