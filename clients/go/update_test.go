package kv

import (
	"context"
	"errors"
	"log"
	"runtime"
	"slices"
	"testing"
	"time"
)

func TestAnUpdateLogsOneWarningAfterManyConflictsAndALongTime(t *testing.T) {
	lines := make(logLines, 100)
	defer log.SetOutput(log.Writer())
	log.SetOutput(lines)
	for warnings, began := range []time.Time{time.Now().Add(time.Hour), time.Now().Add(-conflictWarningDelay)} {
		conflicts := conflictCounter{began: began, warning: &rateLimitedWarning{}}
		for range 2 * warningConflicts {
			conflicts.add()
		}
		if len(lines) != warnings {
			t.Fatalf("got %d warnings, want %d", len(lines), warnings)
		}
	}
}

func TestStreaksDoubleWhileNoOtherClientUsesTheirPauses(t *testing.T) {
	var current streak
	var pauses []int
	for commits := 1; commits <= 100; commits++ {
		if current = current.next(); current.commitsLeft == 0 {
			pauses = append(pauses, commits)
		}
	}
	if want := []int{4, 12, 28, 60, 92}; !slices.Equal(pauses, want) {
		t.Fatalf("got pauses after the commits %v, want %v", pauses, want)
	}
}

func TestAQueueWithoutMembersHoldsUpdatesBackOnlyWhileItRests(t *testing.T) {
	queues := updateQueues{byKey: map[string]*updateQueue{}}
	queues.startRest("over", 0)
	queues.startRest("resting", time.Hour)
	if turn, isFree := queues.join("unknown", "over", "resting"); turn.key != "resting" || isFree {
		t.Fatalf("found the queue %q", turn.key)
	}
	if len(queues.restEnds) != 1 {
		t.Fatalf("an ended rest is still stored: %v", queues.restEnds)
	}
}

func TestAnAttemptFailsIfItsFunctionReturnsDuringARead(t *testing.T) {
	// The read can end just before the attempt checks for it, so one detection is enough.
	for range 1000 {
		_, err := newUpdateAttempt(context.Background(), nil, nil).run(func(attempt *updateAttempt) error {
			reading := make(chan struct{})
			go attempt.step(func() error {
				close(reading)
				runtime.Gosched()
				return nil
			})
			<-reading
			return nil
		})
		if errors.Is(err, errTxInUse) {
			return
		}
	}
	t.Fatal("no attempt has noticed its pending read")
}
