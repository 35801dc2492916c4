package kv

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// deliveryFor returns a call to a single server, whose attempts therefore last for the whole timeout.
func deliveryFor(timers *attemptTimers, timeout time.Duration) (*delivery, *link) {
	l := &link{server: &server{}}
	return &delivery{client: &Client{}, timers: timers, servers: []*server{l.server}, deadline: time.Now().Add(timeout)}, l
}

func beginAttemptFor(caller context.Context, timers *attemptTimers, timeout time.Duration) runningAttempt {
	d, l := deliveryFor(timers, timeout)
	return d.beginAttempt(caller, l)
}

func TestAnAttemptThatReusesATimerHasItsOwnTimeoutAndCaller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		timers := &attemptTimers{scope: t.Context()}
		caller, cancel := context.WithCancel(t.Context())
		first := beginAttemptFor(caller, timers, time.Second)
		first.end()
		began := time.Now()
		second := beginAttemptFor(t.Context(), timers, time.Minute)
		if second.attemptTimer != first.attemptTimer {
			t.Fatal("the timer was not reused")
		}
		cancel()
		if <-second.ctx.Done(); time.Since(began) != time.Minute {
			t.Fatal("the attempt has ended after", time.Since(began))
		}
	})
}

func TestAnAttemptThatWasCutShortDoesNotEndTheNextAttempt(t *testing.T) {
	for cause, run := range map[string]func(*attemptTimers){
		"a timeout": func(timers *attemptTimers) {
			a := beginAttemptFor(context.Background(), timers, time.Second)
			<-a.ctx.Done()
			a.end()
		},
		"a cancellation": func(timers *attemptTimers) {
			caller, cancel := context.WithCancel(context.Background())
			a := beginAttemptFor(caller, timers, time.Second)
			cancel()
			a.end()
		},
		"a check for stalls": func(timers *attemptTimers) {
			d, l := deliveryFor(timers, time.Minute)
			d.servers = append(d.servers, &server{})
			d.failOverAfter = time.Second
			d.beginAttempt(context.Background(), l).end()
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			timers := &attemptTimers{scope: t.Context()}
			run(timers)
			next := beginAttemptFor(context.Background(), timers, time.Minute)
			defer next.end()
			if time.Sleep(time.Minute / 2); next.ctx.Err() != nil {
				t.Error("the next attempt was ended by", cause)
			}
		})
	}
}

func TestSpareTimersAreLimited(t *testing.T) {
	timers := &attemptTimers{scope: t.Context()}
	var attempts []runningAttempt
	for range maxCallsInFlight + 1 {
		attempts = append(attempts, beginAttemptFor(context.Background(), timers, time.Hour))
	}
	for _, a := range attempts {
		a.end()
	}
	if len(timers.spare) != maxCallsInFlight || attempts[maxCallsInFlight].ctx.Err() == nil {
		t.Fatal("the last timer is still alive, with spare timers:", len(timers.spare))
	}
}
