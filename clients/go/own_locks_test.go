package kv

import (
	"context"
	"testing"
	"time"
)

func TestARenewalThatOverlapsADeletionIsALossOnlyIfTheDeletionFails(t *testing.T) {
	for _, outcome := range []error{nil, ErrConflict, ErrUncertain} {
		client := &Client{lifecycle: newLifecycle(), locks: newOwnLocks()}
		client.preferred.Store(&server{})
		lock := &kept{client: client, since: now() - time.Hour/2, ttl: time.Hour}
		lock.ctx, lock.end = context.WithCancelCause(context.Background())
		client.locks.add("place", lock)
		deletion := client.locks.beginKeyDeletion(Delete("place"))
		if lock.Err() == nil {
			t.Error("the lock counts as held during its deletion")
		}
		lock.renew(func(context.Context, callOptions) (time.Duration, error) { return 0, ErrLost })
		if outcome == nil {
			deletion.applied("place", true)
		}
		deletion.finish(outcome)
		if cause, hasEnded := lock.Err().(*lostError); !hasEnded || cause.isDeliberate != (outcome == nil) {
			t.Errorf("after %v: %v", outcome, lock.Err())
		}
	}
}

func TestAReleaseWaitsForEarlierWritesOnly(t *testing.T) {
	var writes pendingWrites
	earlier := writes.begin()
	finished := writes.finished()
	writes.begin()
	if writes.end(writes.begin()); isClosed(finished) {
		t.Error("a later write ended the wait")
	}
	if writes.end(earlier); !isClosed(finished) {
		t.Error("the release waits for a later write")
	}
}
