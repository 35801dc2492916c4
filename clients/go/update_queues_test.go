package kv

import (
	"context"
	"testing"
	"time"
)

func queueOfThree() (queues *updateQueues, turns [3]*updateTurn) {
	queues = &updateQueues{maxTurn: time.Hour, byKey: map[string]*updateQueue{}}
	for index := range turns {
		turns[index], _ = queues.join("k")
	}
	return queues, turns
}

func TestAnUpdateThatWaitsForTheStoreIsReplacedByOnlyOneWaiter(t *testing.T) {
	queues, turns := queueOfThree()
	queues.displace(turns[0])
	queues.finish(turns[0], nil)
	if !queues.holds(turns[1]) || isClosed(turns[2].ready) {
		t.Fatal("the second update does not hold the turn alone")
	}
}

func TestOnlyAFunctionFromBeforeATurnProlongsIt(t *testing.T) {
	for _, offset := range []time.Duration{-time.Second, time.Second} {
		queues, turns := queueOfThree()
		turns[0].began = turns[0].began.Add(-time.Hour)
		queues.noteReturn("k", turns[0].began.Add(offset))
		if isDisplaced := queues.displace(turns[0]); isDisplaced != (offset > 0) {
			t.Fatal(offset, isDisplaced)
		}
	}
}

func TestAStuckFunctionDismissesNoUpdateTwice(t *testing.T) {
	queues, turns := queueOfThree()
	var stuck updateAttempt
	stuck.isInApplication.Store(true)
	turns[0].attempt.Store(&stuck)
	turns[2].wasDismissed.Store(true)
	if queues.displace(turns[0]); !isClosed(turns[1].ready) || !queues.holds(turns[2]) {
		t.Fatal("the wrong updates were dismissed")
	}
}

func TestAnUnusedTurnPassesOnItsKeysAndTheLastTurnRemovesTheQueue(t *testing.T) {
	queues, turns := queueOfThree()
	known := &snapshot{}
	queues.finish(turns[0], known)
	queues.withdraw(turns[1])
	queues.finish(turns[2], nil)
	if turns[2].inherited != known || len(queues.byKey) != 0 {
		t.Fatal(turns[2].inherited, queues.byKey)
	}
}

func TestAnUpdateNearItsDeadlineGivesUpItsTurnOnlyIfOthersWait(t *testing.T) {
	queues, turns := queueOfThree()
	for _, turn := range turns[:2] {
		turn.began = turn.began.Add(-time.Hour)
		queues.finish(turn, nil)
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	old := updater{began: time.Now().Add(-24 * time.Hour)}
	young := updater{began: time.Now()}
	if !old.isTooLate(ctx, turns[1]) || old.isTooLate(ctx, turns[2]) || young.isTooLate(ctx, turns[1]) {
		t.Fatal("the wrong update gives up")
	}
}
