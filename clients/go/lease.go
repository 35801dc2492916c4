package kv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"math"
	"sync"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// Timers stand still while the machine sleeps, so none runs for longer.
const look = 500 * time.Millisecond

// kept is a lease or a lock, which is renewed until it is released or lost.
type kept struct {
	what     string
	client   *Client
	ctx      context.Context
	end      context.CancelCauseFunc
	giveBack func(context.Context) error

	mu sync.Mutex
	// Nobody else can have it for ttl after since, which was taken before the call was sent.
	since, ttl time.Duration
}

// renewal returns the new time to live, or ErrLost.
type renewal func(context.Context, limits) (time.Duration, error)

func (c *Client) keep(what string, since, ttl time.Duration, renew renewal, giveBack func(context.Context) error) *kept {
	k := &kept{what: what, client: c, giveBack: giveBack, since: since, ttl: ttl}
	k.ctx, k.end = context.WithCancelCause(context.Background())
	go k.renew(renew)
	// Apart from the renewals, so that the loss is told in time whatever they wait for.
	go func() {
		for left := k.left(); left > 0; left = k.left() {
			select {
			case <-time.After(min(left, look)):
			case <-k.ctx.Done():
			case <-c.open.Done():
			}
		}
	}()
	return k
}

// Context returns a context that is canceled, with ErrLost as its cause, before the lock or lease can expire on the
// servers. Release also cancels it.
func (k *kept) Context() context.Context { return k.ctx }

// Err returns nil while the lock or lease is certain to be held, and ErrLost afterwards. It reads the clock, so it is
// correct even immediately after the process resumes from a pause.
func (k *kept) Err() error {
	k.left()
	return context.Cause(k.ctx)
}

// Release releases the lock or revokes the lease, even if ctx is already canceled. If the request fails, the lock or
// lease expires after its TTL.
func (k *kept) Release(ctx context.Context) error {
	k.lose("it was released")
	ctx, cancel := withLastWord(ctx)
	defer cancel()
	return k.giveBack(ctx)
}

func (k *kept) lose(why string) { k.end(fmt.Errorf("%w: %s is lost: %s", ErrLost, k.what, why)) }

func (k *kept) left() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	// It counts as lost a little before the servers may give it away, because clocks drift.
	left := k.since + k.ttl - k.ttl/20 - now()
	if left <= 0 {
		k.lose("it could not be renewed in time")
	} else if k.client.open.Err() != nil {
		k.lose("the client is closed")
	}
	if k.ctx.Err() != nil {
		return 0
	}
	return left
}

func (k *kept) renew(renew renewal) {
	for renewedAt := time.Now().Round(0); k.left() > 0; {
		since, at := now(), time.Now().Round(0)
		// A third leaves time for a lost answer. A step of the time of day may be the only sign that a virtual
		// machine was paused.
		if early := k.ttl/3 - max(since-k.since, at.Sub(renewedAt)); early > 0 {
			sleep(k.ctx, min(early, look))
			continue
		}
		// If a server hangs, there must be time to ask another one.
		ttl, err := renew(k.ctx, limits{try: k.ttl / 5})
		if errors.Is(err, ErrLost) {
			k.lose("it has expired or was revoked")
		} else if err != nil {
			sleep(k.ctx, pause)
		} else if k.left() > 0 {
			k.mu.Lock()
			k.since, k.ttl, renewedAt = since, ttl, at
			k.mu.Unlock()
		}
	}
}

// withLastWord ends a little later than ctx, for giving up what only this client knows of.
func withLastWord(ctx context.Context) (context.Context, func()) {
	late, cancel := context.WithCancel(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() { time.AfterFunc(2*time.Second, cancel) })
	return late, func() {
		stop()
		cancel()
	}
}

// Lease ties keys to the lifetime of their owner. The keys are deleted when the lease expires or is released.
type Lease struct {
	*kept
	ID [8]byte
}

// Lease creates a lease and renews it automatically until it is released. The context applies only to the creation.
// The lease expires if it is not renewed for ttl, which must be between 2 seconds and 30 days.
func (c *Client) Lease(ctx context.Context, ttl time.Duration) (*Lease, error) {
	since := now()
	id, err := c.grant(ctx, ttl, false)
	if err != nil {
		return nil, err
	}
	leases := []wire.KvLease{id}
	renew := func(ctx context.Context, l limits) (time.Duration, error) {
		res, err := call(ctx, c, wire.KvV1Client.LeaseRenew, wire.KvLeaseRenewArgs{Leases: leases}, l)
		if err != nil {
			return 0, err
		} else if res.Result.Ok.TtlMs[0] == 0 {
			return 0, ErrLost
		}
		return duration(res.Result.Ok.TtlMs[0]), nil
	}
	revoke := func(ctx context.Context) error { return c.revoke(ctx, id) }
	return &Lease{c.keep(fmt.Sprintf("the lease %x", id), since, ttl, renew, revoke), id}, nil
}

func (c *Client) revoke(ctx context.Context, id wire.KvLease) error {
	args := wire.KvLeaseRevokeArgs{Leases: []wire.KvLease{id}}
	_, err := call(ctx, c, wire.KvV1Client.LeaseRevoke, args, limits{isWrite: true})
	return err
}

func (c *Client) grant(ctx context.Context, ttl time.Duration, endsWithKeys bool) (wire.KvLease, error) {
	args := wire.KvLeaseGrantArgs{TtlMs: milliseconds(ttl), EndsWithKeys: endsWithKeys}
	_, err := rand.Read(args.Lease[:])
	// A gateway to etcd ignores the first bit.
	args.Lease[0] &= 0x7f
	if err == nil {
		_, err = call(ctx, c, wire.KvV1Client.LeaseGrant, args, limits{})
	}
	return args.Lease, err
}

func milliseconds(d time.Duration) uint32 {
	return uint32(min(max(d.Milliseconds(), 0), math.MaxUint32))
}
func duration(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }
