package kv

import (
	"context"
	"testing"
	"time"
)

func TestACallYieldsOnlyASlotInWhichItCannotFinish(t *testing.T) {
	slots := callSlots{taken: maxCallsInFlight}
	request := func(hours time.Duration) *slotWaiter { return slots.request(time.Now().Add(hours * time.Hour)) }
	timedOut, old, young, youngest := request(0), request(2), request(10), request(10)
	slots.withdraw(timedOut)
	if slots.release(3 * time.Hour); !isClosed(young.granted) {
		t.Fatal("the first call that can finish has not got the slot")
	}
	if slots.release(time.Hour); !isClosed(old.granted) {
		t.Fatal("a call that can finish was overtaken")
	}
	if slots.release(20 * time.Hour); !isClosed(youngest.granted) {
		t.Fatal("a slot stays free while a late call waits")
	}
	if slots.withdraw(young); slots.taken != maxCallsInFlight-1 {
		t.Fatal(slots.taken)
	}
}

func TestCallsWithMixedDeadlinesOvertakeInOrderOfArrival(t *testing.T) {
	slots := callSlots{taken: maxCallsInFlight}
	request := func(hours time.Duration) *slotWaiter { return slots.request(time.Now().Add(hours * time.Hour)) }
	var late, ample []*slotWaiter
	for index := range time.Duration(50) {
		late = append(late, request(1))
		slots.withdraw(request(20))
		ample = append(ample, request(10+index%7))
	}
	for index, waiter := range append(ample, late...) {
		if slots.release(3 * time.Hour); !isClosed(waiter.granted) {
			t.Fatal("the wrong call has got slot", index)
		}
	}
}

func TestOnlyEarlierCallsCountAsProgressOfAnAttempt(t *testing.T) {
	var p progress
	due := time.Now()
	if p.complete(due.Add(-time.Second)); p.patienceLeft(due, time.Hour) <= 0 {
		t.Fatal("an attempt behind a backlog has stalled")
	}
	if p.complete(due.Add(time.Second)); p.patienceLeft(due, time.Hour) > 0 {
		t.Fatal("an attempt that was overtaken keeps waiting")
	}
}

func TestRejoinsAreLimitedForEachLock(t *testing.T) {
	rejoins := lockRejoins{byName: map[string]*rejoinLimit{}}
	var leaves []func()
	for range maxRejoinedWaiters {
		leaves = append(leaves, rejoins.admit(context.Background(), "busy"))
	}
	rejoins.admit(context.Background(), "other")()
	ctx, cancel := context.WithTimeout(context.Background(), 10*time.Millisecond)
	defer cancel()
	if rejoins.admit(ctx, "busy")(); ctx.Err() == nil {
		t.Fatal("a waiter has rejoined beyond the limit")
	}
	for _, leave := range leaves {
		leave()
	}
	if len(rejoins.byName) != 0 {
		t.Fatal(rejoins.byName)
	}
}

func TestEachReleaseWaitsForAllEarlierWritesAndNoLaterWrites(t *testing.T) {
	var writes pendingWrites
	first := writes.begin()
	afterFirst := writes.finished()
	second := writes.begin()
	afterSecond := writes.finished()
	alsoAfterSecond := writes.finished()
	writes.begin()
	if writes.end(second); isClosed(afterSecond) || isClosed(alsoAfterSecond) {
		t.Fatal("a release has overtaken the first write")
	}
	if writes.end(first); !isClosed(afterFirst) || !isClosed(afterSecond) || !isClosed(alsoAfterSecond) {
		t.Fatal("a release waits for a later write")
	}
}
