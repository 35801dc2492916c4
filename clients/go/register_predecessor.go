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
	left time.Duration
	term uint64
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
			return fmt.Errorf("%w: the key %q still has another owner; use another key, or delete it", ErrConflict, k.key)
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

// readExpiry returns nil if the key does not exist.
func (k *leasedKey) readExpiry(ctx context.Context) (*keyExpiry, error) {
	args := entriesArgs(Key(k.key), 0, nil)
	res, err := call(ctx, k.client, wire.KvV1Client.Entries, args, callOptions{})
	if err != nil || len(res.Result.Ok.Entries) == 0 {
		return nil, err
	}
	return &keyExpiry{duration(res.Result.Ok.Entries[0].LeftMs), res.Header.Term}, nil
}
