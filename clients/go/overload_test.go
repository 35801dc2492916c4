package kv

import (
	"context"
	"testing"
	"time"
)

func TestOldCallsYieldTheirSlotsOnlyAfterATimeout(t *testing.T) {
	slots := callSlots{taken: maxCallsInFlight}
	first := slots.request(-time.Second)
	second := slots.request(-time.Second)
	young := slots.request(time.Hour)
	slots.release()
	slots.noteTimeout()
	slots.release()
	if !isClosed(first.granted) || isClosed(second.granted) || !isClosed(young.granted) {
		t.Fatal("the slots went to the wrong calls")
	}
	slots.withdraw(second)
	slots.withdraw(young)
	if slots.isOverloaded || slots.taken != maxCallsInFlight-1 {
		t.Fatal(slots.isOverloaded, slots.taken)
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
