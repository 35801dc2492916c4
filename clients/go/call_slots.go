package kv

import (
	"container/list"
	"sync"
	"time"
)

// Further calls wait in the client, where a timeout cannot make a write uncertain. The limit is below the
// server's 1024 calls per connection, so that pings still get through.
const maxCallsInFlight = 1000

// A call overtakes a late call only if it has this multiple of the time that it needs, because response times vary.
const overtakingFactor = 1.5

// callSlots limits the ordinary calls in flight. Waiting calls get their slots in order.
//
// Under overload, the oldest call is always about to time out, so that order would let no call finish. A call therefore
// yields a slot if it has less time left than the slot's previous call took. It keeps its position for the next slot.
type callSlots struct {
	mu      sync.Mutex
	taken   int
	waiters list.List
}

type slotWaiter struct {
	granted  chan struct{}
	deadline time.Time
	position *list.Element
}

func (s *callSlots) tryTake() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.taken == maxCallsInFlight {
		return false
	}
	s.taken++
	return true
}

// request queues a call. The caller must either receive its slot or withdraw.
func (s *callSlots) request(deadline time.Time) *slotWaiter {
	waiter := &slotWaiter{granted: make(chan struct{}), deadline: deadline}
	s.mu.Lock()
	defer s.mu.Unlock()
	waiter.position = s.waiters.PushBack(waiter)
	s.grantNext(0)
	return waiter
}

func (s *callSlots) withdraw(waiter *slotWaiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isClosed(waiter.granted) {
		s.taken--
	} else {
		s.waiters.Remove(waiter.position)
	}
	s.grantNext(0)
}

// release frees the slot of a call that has used it for the given time.
func (s *callSlots) release(used time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken--
	s.grantNext(used)
}

// grantNext gives a free slot to a waiting call. The caller must hold mu.
func (s *callSlots) grantNext(needed time.Duration) {
	if s.waiters.Len() == 0 || s.taken == maxCallsInFlight {
		return
	}
	s.taken++
	close(s.waiters.Remove(s.next(needed)).(*slotWaiter).granted)
}

// next returns the oldest call, unless it has less time left than needed and a younger call has ample time.
func (s *callSlots) next(needed time.Duration) *list.Element {
	now := time.Now()
	timeLeft := func(call *list.Element) time.Duration { return call.Value.(*slotWaiter).deadline.Sub(now) }
	ample := time.Duration(overtakingFactor * float64(needed))
	call := s.waiters.Front()
	// The check of the newest call avoids searching a batch that is late as a whole.
	if timeLeft(call) >= needed || timeLeft(s.waiters.Back()) < ample {
		return call
	}
	for timeLeft(call) < ample {
		call = call.Next()
	}
	return call
}
