package kv

import (
	"cmp"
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
	waiters slotWaiters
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
	s.waiters.add(waiter)
	s.grantNext(0)
	return waiter
}

func (s *callSlots) withdraw(waiter *slotWaiter) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if isClosed(waiter.granted) {
		s.taken--
	} else {
		s.waiters.remove(waiter)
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
	if s.waiters.isEmpty() || s.taken == maxCallsInFlight {
		return
	}
	s.taken++
	waiter := s.next(needed)
	s.waiters.remove(waiter)
	close(waiter.granted)
}

// next returns the oldest call, unless it has less time left than needed and a younger call has ample time.
func (s *callSlots) next(needed time.Duration) *slotWaiter {
	now := time.Now()
	oldest := s.waiters.oldest()
	if oldest.deadline.Sub(now) >= needed {
		return oldest
	}
	ample := time.Duration(overtakingFactor * float64(needed))
	return cmp.Or(s.waiters.firstFrom(now.Add(ample)), oldest)
}
