package kv

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"math"
	"strings"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// LeaseID identifies a lease, which may belong to another process. As a PutOption, it attaches the key to that lease.
type LeaseID [8]byte

// String returns the id as 16 hex digits, the form that kv_client and the other clients use.
func (id LeaseID) String() string { return hex.EncodeToString(id[:]) }

// ParseLeaseID parses 16 hex digits.
func ParseLeaseID(text string) (LeaseID, error) {
	id, err := hex.DecodeString(strings.TrimSpace(text))
	if err != nil || len(id) != len(LeaseID{}) {
		return LeaseID{}, fmt.Errorf("%w: a lease id must be 16 hex digits; got %q", ErrInvalid, text)
	}
	return LeaseID(id), LeaseID(id).check()
}

// check rejects the zero id, which means "no lease" on the wire and would make a key permanent.
func (id LeaseID) check() error {
	if id == (LeaseID{}) {
		return fmt.Errorf("%w: a lease id must not be all zeros", ErrInvalid)
	}
	return nil
}

// Lease ties keys to the lifetime of their owner. The keys are deleted when the lease expires or is released.
type Lease struct {
	*kept
	ID [8]byte
}

// Detach stops renewing the lease without revoking it, so that another process can take over with KeepLease.
// A later Release does nothing.
func (l *Lease) Detach() {
	l.isReleased.Store(true)
	l.lose("it was detached")
}

// Lease creates a lease and renews it automatically until it is released. The context applies only to the creation.
// The lease expires if it is not renewed for ttl, which must be between 2 seconds and 30 days.
func (c *Client) Lease(ctx context.Context, ttl time.Duration) (*Lease, error) {
	ctx, end, err := c.beginCall(ctx, procLeaseGrant.name)
	if err != nil {
		return nil, err
	}
	defer end()
	for {
		since := now()
		id, err := c.grant(ctx, ttl, false)
		if err != nil {
			return nil, err
		}
		lease, err := c.keepLease(ctx, id, since, ttl)
		if err == nil {
			c.releaseOnShutdown(lease.kept)
		}
		// The lease can expire while its response is delayed. It has no keys yet, so a new lease replaces it.
		if !errors.Is(err, ErrLost) {
			return lease, err
		}
	}
}

// KeepLease renews an existing lease automatically until it is released or detached. It returns ErrLost if the lease
// does not exist. Shutdown does not revoke the lease, because another process may also renew it.
func (c *Client) KeepLease(ctx context.Context, id LeaseID) (*Lease, error) {
	ctx, end, err := c.beginUnqueued(ctx)
	if err != nil {
		return nil, err
	}
	defer end()
	return c.keepLease(ctx, id, now(), 0)
}

// RenewLease renews a lease once and returns its TTL. It returns ErrLost if the lease does not exist.
func (c *Client) RenewLease(ctx context.Context, id LeaseID) (time.Duration, error) {
	ctx, end, err := c.beginUnqueued(ctx)
	if err != nil {
		return 0, err
	}
	defer end()
	return c.renewLease(ctx, id, callOptions{traffic: renewalTraffic})
}

// RevokeLease revokes a lease and deletes its keys. A lease that does not exist is not an error.
func (c *Client) RevokeLease(ctx context.Context, id LeaseID) error {
	defer c.writes.end(c.writes.begin())
	return c.revoke(ctx, id, callOptions{isWrite: true})
}

// keepLease starts renewing a lease that is known to last for ttl after since. If half of that time has passed, it
// renews the lease before it returns.
func (c *Client) keepLease(ctx context.Context, id LeaseID, since, ttl time.Duration) (_ *Lease, err error) {
	renew := func(ctx context.Context, options callOptions) (time.Duration, error) {
		return c.renewLease(ctx, id, options)
	}
	for now()-since >= ttl/2 {
		since = now()
		if ttl, err = renew(ctx, callOptions{traffic: renewalTraffic}); err != nil {
			return nil, err
		}
	}
	revoke := func(ctx context.Context) error { return c.revoke(ctx, id, releaseOptions) }
	return &Lease{c.keep(ctx, "the lease "+id.String(), since, ttl, renew, revoke), id}, nil
}

func (c *Client) renewLease(ctx context.Context, id LeaseID, options callOptions) (time.Duration, error) {
	if err := id.check(); err != nil {
		return 0, err
	}
	res, err := call(ctx, c, procLeaseRenew, wire.KvLeaseRenewArgs{Leases: []wire.KvLease{id}}, options)
	if err != nil {
		return 0, err
	}
	if res.Result.Ok.TtlMs[0] == 0 {
		return 0, fmt.Errorf("%w: the lease %s does not exist", ErrLost, id)
	}
	return duration(res.Result.Ok.TtlMs[0]), nil
}

func (c *Client) revoke(ctx context.Context, id LeaseID, options callOptions) error {
	if err := id.check(); err != nil {
		return err
	}
	_, err := call(ctx, c, procLeaseRevoke, wire.KvLeaseRevokeArgs{Leases: []wire.KvLease{id}}, options)
	return err
}

// grant creates a lease. After an attempt that may still arrive, it uses a new id, because that late copy could otherwise
// recreate the lease when it has ended (rule 6.19).
func (c *Client) grant(ctx context.Context, ttl time.Duration, endsWithKeys bool) (wire.KvLease, error) {
	args := wire.KvLeaseGrantArgs{Lease: newLeaseID(), TtlMs: milliseconds(ttl), EndsWithKeys: endsWithKeys}
	var abandoned []wire.KvLease
	mayArrive := false
	proc := procLeaseGrant
	proc.send = func(stub wire.KvV1Client, ctx context.Context, _ wire.KvLeaseGrantArgs) (wire.KvLeaseGrantRes, error) {
		if mayArrive {
			abandoned = append(abandoned, args.Lease)
			args.Lease = newLeaseID()
		}
		res, err := procLeaseGrant.send(stub, ctx, args)
		mayArrive = err != nil || res.Result.Status == wire.KV_UNCERTAIN
		return res, err
	}
	_, err := call(ctx, c, proc, args, callOptions{})
	if err == nil && len(abandoned) > 0 {
		ctx, cancel := context.WithTimeout(ctx, cleanupGrace)
		defer cancel()
		// If this fails, the empty leases expire.
		_, _ = call(ctx, c, procLeaseRevoke, wire.KvLeaseRevokeArgs{Leases: abandoned}, callOptions{})
	}
	return args.Lease, err
}

func newLeaseID() (id wire.KvLease) {
	if _, err := rand.Read(id[:]); err != nil {
		panic(err)
	}
	// A gateway to etcd ignores the first bit.
	id[0] &= 0x7f
	return id
}

func milliseconds(d time.Duration) uint32 {
	return uint32(min(max(d.Milliseconds(), 0), math.MaxUint32))
}
func duration(ms uint32) time.Duration { return time.Duration(ms) * time.Millisecond }
