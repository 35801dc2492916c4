// Package kv is the client of the Sundial key-value store.
//
//	client, err := kv.New(kv.Config{Servers: []string{"localhost:9001", "localhost:9002", "localhost:9003"}})
//	defer client.Close()
//	revision, err := client.Put(ctx, "mykey", []byte("Hello World"))
//	pair, err := client.Get(ctx, "mykey")
//
// A call tries the servers in turn until one responds, its context is canceled, or Config.Timeout expires.
// The client retries automatically, and a write is applied only once even if it is resent.
package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	wire "sundial.example/kv/gen/kv"
	"sundial.example/kv/oncrpc"
)

// Config configures a Client. Only Servers is required.
type Config struct {
	// Servers lists the server addresses, each as "host:port", or as "unix:PATH" for a relay.
	Servers []string
	// Certs is a directory with ca.crt, client.crt and client.key, which are read for each new connection.
	Certs string
	// Timeout limits a call, including all retries. The default is 10 seconds, and the maximum is 4 minutes.
	Timeout time.Duration
	// TryTimeout is how long to wait for one server before trying the next. The default is 3.5 seconds.
	TryTimeout time.Duration
}

// Client is a client of one cluster. It is safe for concurrent use. Ordinary calls share one connection. Calls that
// wait for a change or a lock use a separate connection.
type Client struct {
	config Config
	open   context.Context
	close  context.CancelCauseFunc
	// That of the first answer. An address can come to belong to another one.
	cluster atomic.Uint64
	main    *connSet

	mu        sync.Mutex
	longPolls []*connSet
	sessions  []session
}

// Pair is a key, its value, and the revisions that created and last changed it.
type Pair = wire.KvPair

// New returns a client, which connects at its first call.
func New(config Config) (*Client, error) {
	config.Servers = slices.Clone(config.Servers)
	config.Timeout = cmp.Or(config.Timeout, 10*time.Second)
	config.TryTimeout = cmp.Or(config.TryTimeout, 3500*time.Millisecond)
	if len(config.Servers) == 0 || config.TryTimeout < 0 || config.Timeout < 0 || config.Timeout > 4*time.Minute {
		return nil, fmt.Errorf("%w: at least one server is required, and timeouts must be between 0 and 4 minutes", ErrInvalid)
	}
	for _, address := range config.Servers {
		if _, port, _ := oncrpc.SplitAddress(address); port == "" && !strings.HasPrefix(address, "unix:") {
			return nil, fmt.Errorf("%w: %q is not host:port", ErrInvalid, address)
		}
	}
	if _, err := tlsConfig(config.Certs); err != nil {
		return nil, err
	}
	c := &Client{config: config, main: newConnSet(config.Servers)}
	c.open, c.close = context.WithCancelCause(context.Background())
	return c, nil
}

// Close cancels all calls and watches. Locks and leases are no longer renewed, and expire after their TTL.
func (c *Client) Close() error {
	c.close(ErrClosed)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.main.close()
	for _, conns := range c.longPolls {
		conns.close()
	}
	return nil
}

// Get reads a key. It returns ErrNotFound if the key does not exist.
func (c *Client) Get(ctx context.Context, key string, options ...ReadOption) (Pair, error) {
	var read wire.KvListArgs
	for _, option := range options {
		option(&read)
	}
	args := wire.KvGetArgs{Key: []byte(key), Revision: read.Revision, Consistency: read.Consistency}
	res, err := call(ctx, c, wire.KvV1Client.Get, args, limits{})
	if err != nil {
		return Pair{}, err
	}
	return *res.Result.Pair, nil
}

// PutOption is an IfRevision, IfExists, a TTL, or a *Lease that the key is attached to.
type PutOption interface{ applyTo(*putOptions) }

// IfRevision makes a write a compare-and-swap. The write fails with a ConflictError unless the key's ModRevision
// equals this value. Use 0 to require that the key does not exist.
type IfRevision uint64

// TTL makes a key expire after this duration, which must be between 2 seconds and 30 days.
type TTL time.Duration

// IfExists makes a put fail with a ConflictError if the key does not exist.
var IfExists PutOption = ifExists{}

type ifExists struct{}

// No key ever has this revision.
const impossibleRevision IfRevision = 1<<53 - 1

type putOptions struct {
	ifExists  bool
	condition wire.KvCondition
	lease     *Lease
	ttl       *TTL
}

func (r IfRevision) applyTo(o *putOptions) {
	o.condition = wire.KvCondition{When: wire.KV_IF_REVISION, ModRevision: uint64(r)}
}
func (ifExists) applyTo(o *putOptions)   { o.ifExists = true }
func (t TTL) applyTo(o *putOptions)      { o.ttl = &t }
func (set *Lease) applyTo(o *putOptions) { o.lease = set }

// Put sets a key to a value and returns the revision of the write.
func (c *Client) Put(ctx context.Context, key string, value []byte, options ...PutOption) (uint64, error) {
	var o putOptions
	for _, option := range options {
		option.applyTo(&o)
	}
	if o.ifExists && o.condition.When == wire.KV_IF_REVISION {
		return 0, fmt.Errorf("%w: IfExists cannot be combined with IfRevision", ErrInvalid)
	}
	if o.lease != nil || o.ttl != nil || o.ifExists {
		return c.putLeased(ctx, key, value, o)
	}
	args := wire.KvPutArgs{Key: []byte(key), Value: value, Condition: o.condition}
	res, err := write(ctx, c, wire.KvV1Client.Put, &args, &args.Session, &args.Sequence)
	if errors.Is(err, ErrConflict) {
		return 0, &ConflictError{ModRevision: res.Result.ModRevision}
	} else if err != nil {
		return 0, err
	}
	return res.Result.Ok.Revision, nil
}

// putLeased is a transaction, since KV_PUT takes no lease.
func (c *Client) putLeased(ctx context.Context, key string, value []byte, o putOptions) (_ uint64, err error) {
	put := Put(key, value)
	if o.ttl == nil {
		if o.lease != nil {
			put.Lease = o.lease.ID
		}
	} else if o.lease != nil {
		return 0, fmt.Errorf("%w: a lease and a TTL cannot be combined", ErrInvalid)
	} else if put.Lease, err = c.grant(ctx, time.Duration(*o.ttl), true); err != nil {
		return 0, err
	}
	defer func() {
		// Where the key may have been put, it has to get its time.
		if o.ttl != nil && err != nil && !errors.Is(err, ErrUncertain) {
			_ = c.revoke(ctx, put.Lease)
		}
	}()
	if o.condition.When == wire.KV_IF_REVISION {
		return c.putIfRevision(ctx, put, o.condition.ModRevision)
	}
	branch := Do(put)
	if o.ifExists {
		branch = If(Exists(key)).Then(put)
	}
	done, err := c.Txn(ctx, branch)
	return done.Revision, err
}

func (c *Client) putIfRevision(ctx context.Context, put Op, revision uint64) (uint64, error) {
	key := string(put.Key)
	branch := If(HasRevision(key, revision)).Then(put)
	done, err := c.Txn(ctx, branch, Do(Get(key)))
	if errors.Is(err, ErrDenied) && !errors.Is(err, ErrUncertain) {
		// The caller may have permission to write the key, but not to read it.
		if done, err = c.Txn(ctx, branch); errors.Is(err, ErrConflict) {
			// This always fails, with a ConflictError that has the key's revision.
			return c.Put(ctx, key, nil, impossibleRevision)
		}
	}
	if err != nil || done.Branch == 0 {
		return done.Revision, err
	}
	conflict := &ConflictError{}
	for _, pair := range done.Results[0].Pairs {
		conflict.ModRevision = pair.ModRevision
	}
	return 0, conflict
}

// Delete deletes a key and reports whether it existed.
func (c *Client) Delete(ctx context.Context, key string, condition ...IfRevision) (bool, error) {
	var o putOptions
	for _, option := range condition {
		option.applyTo(&o)
	}
	args := wire.KvDeleteArgs{Key: []byte(key), Condition: o.condition}
	res, err := write(ctx, c, wire.KvV1Client.Delete, &args, &args.Session, &args.Sequence)
	if errors.Is(err, ErrConflict) {
		return false, &ConflictError{ModRevision: res.Result.ModRevision}
	} else if errors.Is(err, ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}
