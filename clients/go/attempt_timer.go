package kv

import (
	"context"
	"sync"
	"time"
)

// attemptTimer is the context of an attempt, with the timer that starts to supervise it. Most attempts end within
// milliseconds, before either has acted, and leave both to a later attempt.
type attemptTimer struct {
	ctx    context.Context
	cancel context.CancelFunc
	timer  *time.Timer
	limits attemptLimits
}

// attemptTimers supplies the timers for the attempts within one scope.
type attemptTimers struct {
	// scope ends the contexts of all attempts.
	scope context.Context

	mu sync.Mutex
	// spare is not a sync.Pool, because the scope keeps each context alive until it is canceled.
	spare []*attemptTimer
}

// start returns a running timer, which the caller must pass to stop.
func (s *attemptTimers) start(limits attemptLimits) *attemptTimer {
	delay := min(limits.checkAfter, limits.timeout)
	if t := s.takeSpare(); t != nil {
		t.limits = limits
		t.timer.Reset(delay)
		return t
	}
	t := &attemptTimer{limits: limits}
	t.ctx, t.cancel = context.WithCancel(s.scope)
	t.timer = time.AfterFunc(delay, func() {
		defer t.cancel()
		t.limits.await(t.ctx)
	})
	return t
}

// stop ends the attempt. isShared means that another goroutine may still use or cancel its context.
func (s *attemptTimers) stop(t *attemptTimer, isShared bool) {
	if !t.timer.Stop() || isShared || !s.keepSpare(t) {
		t.cancel()
	}
}

func (s *attemptTimers) takeSpare() (t *attemptTimer) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if last := len(s.spare) - 1; last >= 0 {
		t = s.spare[last]
		s.spare = s.spare[:last]
	}
	return t
}

func (s *attemptTimers) keepSpare(t *attemptTimer) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(s.spare) == maxCallsInFlight {
		return false
	}
	s.spare = append(s.spare, t)
	return true
}
