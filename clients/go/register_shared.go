package kv

import (
	"bytes"
	"context"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// minStandBy is the shortest wait between two reads of a shared key that has not changed.
const minStandBy = 200 * time.Millisecond

// canShare is false for a key without a lease, which belongs to no registration even if it has the same value.
func (k *leasedKey) canShare(found *keyExpiry) bool {
	return found != nil && found.hasLease && bytes.Equal(found.value, *k.value.current())
}

func hasAnyLease(key string) Check {
	return check(wire.KV_KEY_LEASE, wire.KV_NOT_EQUAL, Span{Start: key}, 0, nil)
}

// standBy waits while another process renews the shared key (rule 14.5). It returns true when the key must be taken
// over, and false if it is lost.
func (k *leasedKey) standBy(ctx context.Context) (mustTakeOver bool, _ error) {
	if _, err := retryWhile(ctx, k.client, isOutageOrFull, func() (any, error) { return nil, k.revoke(ctx) }); err != nil {
		return false, err
	}
	for {
		since := now()
		found, err := outlast(ctx, k.client, func() (*keyExpiry, error) { return k.readExpiry(ctx) })
		if !k.canShare(found) {
			return false, err
		}
		k.validUntil.Store(int64(since + found.left))
		// A live owner renews the key before half of the TTL has passed.
		if found.mostLeft() <= k.ttl/2 {
			return true, nil
		}
		round, cancel := context.WithCancel(ctx)
		timer := time.AfterFunc(max(found.left-k.ttl/2, minStandBy), cancel)
		err = k.awaitChange(round, found.revision)
		isDue := !timer.Stop()
		cancel()
		if err != nil && !isDue {
			return false, err
		}
	}
}

// handOver moves a shared key to a lease with the shortest TTL, so that another process has time to take it over.
func (k *leasedKey) handOver(ctx context.Context) (err error) {
	if k.lease == (LeaseID{}) || !k.client.hasReachedServer.Load() {
		return nil
	}
	put := Put(k.key, *k.value.current())
	if put.Lease, err = k.client.grant(ctx, duration(wire.KV_LEASE_MIN_MS), false); err != nil {
		return err
	}
	_, err = k.client.Txn(ctx, If(HasLease(k.key, &Lease{ID: k.lease})).Then(put), Do())
	return err
}
