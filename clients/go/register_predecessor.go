package kv

import (
	"context"
	"fmt"
	"time"

	wire "sundial.example/kv/gen/kv"
)

const (
	// expiryMargin is how long Register waits for an earlier owner's key beyond the TTL, because leases can expire late.
	expiryMargin = 3 * time.Second
	// A decrease below minExpiryProgress could come from reading a renewed lease at a slightly later point of its cycle.
	minExpiryProgress = time.Second
)

// keyExpiry is the time until a key expires, according to the leader of one Raft term. It is 0 without a lease.
type keyExpiry struct {
	left     time.Duration
	term     uint64
	hasLease bool
	value    []byte
	// revision is the revision of the store at which the key was read.
	revision uint64
}

// mostLeft returns the most time that the key may have left. An etcd gateway rounds that time down to whole seconds.
func (e *keyExpiry) mostLeft() time.Duration {
	if e.left%time.Second == 0 {
		return e.left + time.Second
	}
	return e.left
}

// mayBeExpiring does not compare the times of different terms, because an election can restart a TTL.
func mayBeExpiring(before, after *keyExpiry) bool {
	return after.term != before.term || after.left <= before.left-minExpiryProgress
}

// awaitPredecessor waits until the key is free, for as long as its lease is running out on the servers (rule 14.1).
func (k *leasedKey) awaitPredecessor(ctx context.Context) error {
	var before *keyExpiry
	for {
		after, err := outlast(ctx, k.client, func() (*keyExpiry, error) { return k.readExpiry(ctx) })
		if after == nil {
			return err
		}
		if before != nil && !mayBeExpiring(before, after) {
			return fmt.Errorf("%w: the key %q still has another owner: %s", ErrConflict, k.key, k.conflictText(after))
		}
		before = after
		round, cancel := context.WithCancel(ctx)
		timer := time.AfterFunc(k.ttl+expiryMargin, cancel)
		err = k.awaitFree(round)
		isOverdue := !timer.Stop()
		cancel()
		if !isOverdue {
			return err
		}
	}
}

func (k *leasedKey) conflictText(other *keyExpiry) string {
	switch {
	case !other.hasLease:
		return "it has no lease, so it never expires; use another key"
	case k.isShared:
		return "a running process renews it; processes that share a key must register the same value"
	}
	return "a running process renews it; use one key per process, or set Shared in every process that registers this key and value"
}

// readExpiry returns nil if the key does not exist.
func (k *leasedKey) readExpiry(ctx context.Context) (*keyExpiry, error) {
	args := entriesArgs(Key(k.key), wire.KV_WITH_VALUES, []ReadOption{WithLocks()})
	res, err := call(ctx, k.client, procEntries, args, callOptions{})
	if err != nil || len(res.Result.Ok.Entries) == 0 {
		return nil, err
	}
	entry := res.Result.Ok.Entries[0]
	return &keyExpiry{duration(entry.LeftMs), res.Header.Term, entry.TtlMs > 0, entry.Pair.Value, res.Result.Ok.Revision}, nil
}
