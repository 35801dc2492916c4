package kv

import (
	"context"
	"errors"
	"fmt"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// AddExpiring is like Add, but a key that it creates expires after ttl. An existing key keeps its expiry.
func (c *Client) AddExpiring(ctx context.Context, key string, number int64, ttl time.Duration) (int64, error) {
	if ttl < duration(wire.KV_LEASE_MIN_MS) || ttl > duration(wire.KV_LEASE_MAX_MS) {
		return 0, fmt.Errorf("%w: the TTL must be between 2 seconds and 30 days; got %v", ErrInvalid, ttl)
	}
	defer c.writes.end(c.writes.begin())
	ctx, end, err := c.beginCall(ctx, procTxn.name)
	if err != nil {
		return 0, err
	}
	defer end()
	if sum, err := c.AddIfExists(ctx, key, number); !errors.Is(err, ErrConflict) {
		return sum, err
	}
	return writeExpiring(ctx, c, ttl, func(lease LeaseID) (int64, error) {
		create := Put(key, []byte("0"))
		create.Lease = lease
		done, err := c.Txn(ctx, If(Missing(key)).Then(create, Add(key, number)), Do(Add(key, number)))
		if err != nil {
			return 0, err
		}
		if done.Branch == 1 {
			// Another caller has created the key. If this fails, the empty lease expires.
			_ = c.RevokeLease(ctx, lease)
		}
		return done.Results[len(done.Results)-1].Number, nil
	})
}

// writeExpiring gives a write its own lease. It starts again if that lease expires before the write arrives.
func writeExpiring[T any](ctx context.Context, c *Client, ttl time.Duration, send func(LeaseID) (T, error)) (T, error) {
	var none T
	for {
		lease, err := c.grant(ctx, ttl, true)
		if err != nil {
			return none, err
		}
		result, err := send(lease)
		// If the write may have been applied, revoking the lease would delete the key early.
		if err == nil || errors.Is(err, ErrUncertain) {
			return result, err
		}
		if !errors.Is(err, ErrLost) {
			// If this fails, the empty lease expires.
			_ = c.RevokeLease(ctx, lease)
			return none, err
		}
	}
}
