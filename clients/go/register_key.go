package kv

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// leasedKey is the key of a registration, with its successive leases.
type leasedKey struct {
	client *Client
	key    string
	value  latestValue
	ttl    time.Duration
	// isShared means that other processes may keep the key with the same value.
	isShared bool
	// lease is the latest lease as long as it may exist, and otherwise zero.
	lease LeaseID
	// isOwned checks for the lease of the latest successful put. Unlike lease, any goroutine may read it.
	isOwned atomic.Pointer[Check]
	// validUntil is the value of now() until which the key cannot expire, or 0 if the key is lost.
	validUntil atomic.Int64
}

func (k *leasedKey) timeLeft() time.Duration { return time.Duration(k.validUntil.Load()) - now() }

// tryPut creates the key with a new lease. It returns 0 if the key is taken or that lease has already expired.
func (k *leasedKey) tryPut(ctx context.Context) (revision uint64, err error) {
	// If an earlier put was applied despite its error, its key would look like another owner's key.
	if err = withContextError(ctx, k.revoke(ctx)); err != nil {
		return 0, err
	}
	// If the grant were canceled at once, the revocation could overtake it.
	granting, cancel := withGrace(ctx, cleanupGrace)
	defer cancel()
	since := now()
	if k.lease, err = k.client.grant(granting, k.ttl, false); err != nil {
		return 0, withContextError(ctx, err)
	}
	value := k.value.current()
	put := Put(k.key, *value)
	put.Lease = k.lease
	branches := []Branch{If(Missing(k.key)).Then(put)}
	if k.isShared {
		branches = append(branches, If(Equals(k.key, *value), hasAnyLease(k.key)).Then(put))
	}
	done, err := k.client.Txn(ctx, branches...)
	if errors.Is(err, ErrConflict) || errors.Is(err, ErrLost) {
		return 0, k.revoke(ctx)
	}
	if err != nil {
		return 0, err
	}
	isOwned := HasLease(k.key, &Lease{ID: k.lease})
	k.isOwned.Store(&isOwned)
	if err = k.writeLatestValue(ctx, value); err != nil {
		return 0, err
	}
	k.validUntil.Store(int64(since + k.ttl))
	return done.Revision, nil
}

// writeLatestValue writes until the last value written is the latest value, because concurrent writes can arrive in
// any order.
func (k *leasedKey) writeLatestValue(ctx context.Context, written *[]byte) error {
	for written != k.value.current() {
		written = k.value.current()
		replace := If(*k.isOwned.Load()).Then(PutKeepingExpiry(k.key, *written))
		if _, err := k.client.Txn(ctx, replace, Do()); err != nil {
			return err
		}
	}
	return nil
}

func (k *leasedKey) putWhenFree(ctx context.Context) (revision uint64, err error) {
	for {
		revision, err = retryWhile(ctx, k.client, isOutageOrFull, func() (uint64, error) { return k.tryPut(ctx) })
		if revision != 0 || err != nil {
			return revision, err
		}
		if err = k.awaitFree(ctx); err != nil {
			return 0, err
		}
	}
}

func (k *leasedKey) awaitFree(ctx context.Context) error {
	for {
		var revision uint64
		pair, err := outlast(ctx, k.client, func() (pair *Pair, err error) {
			pair, revision, err = k.client.readPair(ctx, k.key)
			return pair, err
		})
		if pair == nil {
			return err
		}
		if k.isShared {
			found, err := outlast(ctx, k.client, func() (*keyExpiry, error) { return k.readExpiry(ctx) })
			if err != nil || k.canShare(found) {
				return err
			}
		}
		k.validUntil.Store(0)
		if err = k.awaitChange(ctx, revision); err != nil {
			return err
		}
	}
}

// awaitChange returns when the key has changed after revision, or when a compaction hides whether it has.
func (k *leasedKey) awaitChange(ctx context.Context, revision uint64) (err error) {
	for _, err = range k.client.Watch(ctx, Key(k.key), WatchOptions{From: revision + 1}) {
		break
	}
	if errors.Is(err, ErrCompacted) {
		return nil
	}
	return err
}

// holdUntilLost returns nil when the key that was put at revision no longer has this registration's lease.
func (k *leasedKey) holdUntilLost(ctx context.Context, revision uint64) error {
	ctx, cancel := context.WithCancel(ctx)
	results := make(chan error)
	go func() { results <- k.renewUntilGone(ctx) }()
	go func() { results <- k.watchUntilDetached(ctx, revision) }()
	err := <-results
	cancel()
	<-results
	return err
}

func (k *leasedKey) renewUntilGone(ctx context.Context) error {
	// On a slow network, connecting could use up the time of the first renewal.
	k.client.startConnecting(k.client.preferred.Load().renewals)
	renew := func() (validUntil time.Duration, err error) {
		since := now()
		_, err = k.client.renewLease(ctx, k.lease, callOptions{traffic: renewalTraffic, failOverAfter: k.ttl / 5})
		return since + k.ttl, err
	}
	for ctx.Err() == nil {
		if early := k.timeLeft() - k.ttl/3*2; early > 0 {
			sleep(ctx, min(early, look))
			continue
		}
		validUntil, err := retryWhile(ctx, k.client, isOutageOrFull, renew)
		if errors.Is(err, ErrLost) {
			return nil
		} else if err != nil {
			return err
		}
		k.validUntil.Store(int64(validUntil))
	}
	return contextError(ctx)
}

// watchUntilDetached returns nil when the key is no longer attached to the lease.
func (k *leasedKey) watchUntilDetached(ctx context.Context, revision uint64) error {
	isAttached := If(*k.isOwned.Load())
	for {
		if err := k.awaitChange(ctx, revision); err != nil {
			return err
		}
		done, err := retryWhile(ctx, k.client, isOutageOrFull, func() (Done, error) { return k.client.Txn(ctx, isAttached, Do()) })
		if err != nil || done.Branch != 0 {
			return err
		}
		revision = done.Revision
	}
}

func (k *leasedKey) revoke(ctx context.Context) error {
	// A client that has never reached a server has sent no grant.
	if k.lease == (LeaseID{}) || !k.client.hasReachedServer.Load() {
		return nil
	}
	err := k.client.revoke(ctx, k.lease, releaseOptions)
	if err == nil {
		k.lease = LeaseID{}
	}
	return err
}

// cleanUp revokes the lease, even if the client is being closed.
func (k *leasedKey) cleanUp(timeout time.Duration) error {
	ctx, stop := withGrace(withoutAdmission(k.client.open), cleanupGrace)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if k.isShared {
		if err := k.handOver(ctx); err != nil {
			return err
		}
	}
	return k.revoke(ctx)
}
