package kv

import (
	"container/list"
	"sync"
	"time"
)

// Further calls wait in the client, where a timeout cannot make a write uncertain. The limit is below the
// server's 1024 calls per connection, so that pings still get through.
const maxCallsInFlight = 1000

// callSlots limits the ordinary calls in flight. Waiting calls get their slots in order, except under overload. The
// oldest call is then always about to time out, so the server would work only for callers that have left.
type callSlots struct {
	mu      sync.Mutex
	taken   int
	waiters list.List
	// isOverloaded is true from the timeout of a call until no call is waiting.
	isOverloaded bool
}

type slotWaiter struct {
	granted chan struct{}
	// halfTime is when the call has used half of its time.
	halfTime time.Time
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
func (s *callSlots) request(timeLeft time.Duration) *slotWaiter {
	waiter := &slotWaiter{granted: make(chan struct{}), halfTime: time.Now().Add(timeLeft / 2)}
	s.mu.Lock()
	defer s.mu.Unlock()
	waiter.position = s.waiters.PushBack(waiter)
	s.grantNext()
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
	s.grantNext()
}

func (s *callSlots) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.taken--
	s.grantNext()
}

func (s *callSlots) noteTimeout() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isOverloaded = s.waiters.Len() > 0
}

// grantNext gives a free slot to a waiting call. The caller must hold mu.
func (s *callSlots) grantNext() {
	next := s.waiters.Front()
	if next == nil {
		s.isOverloaded = false
		return
	}
	if s.taken == maxCallsInFlight {
		return
	}
	if s.isOverloaded && time.Now().After(next.Value.(*slotWaiter).halfTime) {
		next = s.waiters.Back()
	}
	s.taken++
	close(s.waiters.Remove(next).(*slotWaiter).granted)
}
