package kv

import (
	"context"
	"errors"
	"log"
	"runtime"
	"testing"
	"time"
)

func TestAnUpdateLogsOneWarningAfterManyConflictsAndALongTime(t *testing.T) {
	lines := make(logLines, 100)
	defer log.SetOutput(log.Writer())
	log.SetOutput(lines)
	for warnings, began := range []time.Time{time.Now().Add(time.Hour), time.Now().Add(-conflictWarningDelay)} {
		conflicts := conflictCounter{began: began}
		for range 2 * warningConflicts {
			conflicts.add()
		}
		if len(lines) != warnings {
			t.Fatalf("got %d warnings, want %d", len(lines), warnings)
		}
	}
}

func TestAStreakOfCommitsEndsSoonerAfterAConflict(t *testing.T) {
	for isContended, want := range map[bool]int{false: streakCommits, true: contendedStreakCommits} {
		attempt := &updateAttempt{}
		for commits := 1; commits <= want; commits++ {
			attempt.base = attempt.extendStreak(&snapshot{}, isContended && commits == 1)
			if left := attempt.base.commitsLeft; left != want-commits {
				t.Fatalf("%d commits are left after %d of %d", left, commits, want)
			}
		}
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
