package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"
)

// RegisterOptions configures Client.Register.
type RegisterOptions struct {
	// TTL is how long the key outlives a crash of the program. The default is 10 seconds, and the minimum is 2 seconds.
	TTL time.Duration
	// OnLoss is called with ErrLost each time the key is lost. Any other error has ended the registration. By default,
	// the client logs a warning.
	OnLoss func(error)
	// Shared lets several processes register the same key with the same value. The key exists while any of them runs,
	// and outlives the last Close by 2 seconds. Its value cannot be changed.
	Shared bool
	// WaitForCluster repeats the first put until a server responds or the context ends, so the program can start
	// before its cluster.
	WaitForCluster bool
}

// Registration is a key that exists while the program runs. It is safe for concurrent use.
type Registration[T any] struct {
	namespace *Namespace[T]
	leased    *leasedKey
	ctx       context.Context
	end       context.CancelCauseFunc
	// revokeErr is set when revoked is closed.
	revoked   chan struct{}
	revokeErr error
}

// Register creates a key with a lease, and renews that lease through outages of any length. If the key expires, or is
// deleted or overwritten, the registration puts it again as soon as it is free.
//
// If another owner has the key, Register waits while that key is expiring, and otherwise fails with ErrConflict. The
// context applies only until Register returns.
func (c *Client) Register(ctx context.Context, key string, value []byte, options RegisterOptions) (*Registration[[]byte], error) {
	return c.Namespace("").Register(ctx, key, value, options)
}

// Register is like Client.Register.
func (n *Namespace[T]) Register(ctx context.Context, key string, value T, options RegisterOptions) (*Registration[T], error) {
	c := n.client
	leased := &leasedKey{client: c, key: n.prefix.key(key), ttl: cmp.Or(options.TTL, defaultTTL), isShared: options.Shared}
	job := &job{waitsForCluster: options.WaitForCluster}
	r := &Registration[T]{namespace: n, leased: leased, revoked: make(chan struct{})}
	data, err := r.encode(value)
	if err != nil {
		return nil, err
	}
	leased.value.entries = []*[]byte{&data}
	running, finish, err := c.beginWait(context.Background())
	if err != nil {
		return nil, err
	}
	revision, err := c.registerFirst(withJob(ctx, job), leased)
	if err != nil {
		// If this fails, the lease expires.
		_ = leased.cleanUp(cleanupGrace)
		finish()
		return nil, err
	}
	if options.OnLoss == nil {
		options.OnLoss = func(err error) { slog.Warn("a Sundial registration has lost its key", "error", err) }
	}
	job.hasSucceeded.Store(true)
	r.ctx, r.end = context.WithCancelCause(withJob(inBackground(running), job))
	go func() {
		defer finish()
		defer close(r.revoked)
		r.keep(revision, options.OnLoss)
		r.revokeErr = leased.cleanUp(max(cleanupGrace, leased.timeLeft()))
	}()
	return r, nil
}

// registerFirst puts the key for the first time. The key of a crashed predecessor gets time to expire.
func (c *Client) registerFirst(ctx context.Context, leased *leasedKey) (revision uint64, _ error) {
	ctx, end, err := c.beginWait(ctx)
	if err != nil {
		return 0, err
	}
	defer end()
	put := func() (uint64, error) { return leased.tryPut(ctx) }
	revision, err = retryAsJob(ctx, c, put)
	for revision == 0 && err == nil {
		if err = leased.awaitPredecessor(ctx); err == nil {
			revision, err = retryWhile(ctx, c, isOutageOrFull, put)
		}
	}
	return revision, err
}

// keep restores the key after each loss, until the registration ends.
func (r *Registration[T]) keep(revision uint64, onLoss func(error)) {
	var callbacks callbackQueue
	var err error
	for err == nil {
		var mustTakeOver bool
		if err = r.leased.holdUntilLost(r.ctx, revision); err == nil && r.leased.isShared {
			mustTakeOver, err = r.leased.standBy(r.ctx)
		}
		if err != nil {
			break
		}
		if !mustTakeOver {
			r.leased.validUntil.Store(0)
			const format = "%w: the key %q has expired, or was deleted or overwritten; it will be put again when it is free"
			callbacks.add(onLoss, fmt.Errorf(format, ErrLost, r.leased.key))
		}
		revision, err = r.leased.putWhenFree(r.ctx)
	}
	isPermanent := r.ctx.Err() == nil && !errors.Is(err, ErrClosed)
	r.end(fmt.Errorf("the registration of %q has ended: %w", r.leased.key, err))
	if isPermanent {
		callbacks.add(onLoss, r.Err())
	}
}

// SetValue changes the key's value, and the value that is put after a loss. While the key is lost, it writes nothing.
// If the write fails, the value is forgotten, so call it again.
func (r *Registration[T]) SetValue(ctx context.Context, value T) error {
	if r.ctx.Err() != nil {
		return ErrClosed
	}
	if r.leased.isShared {
		return fmt.Errorf("%w: the value of the shared registration %q cannot be changed", ErrInvalid, r.leased.key)
	}
	data, err := r.encode(value)
	if err != nil {
		return err
	}
	return r.leased.value.change(data, func() error { return r.leased.writeLatestValue(ctx, nil) })
}

// encode validates a value, and returns a copy of its bytes for all later puts.
func (r *Registration[T]) encode(value T) ([]byte, error) {
	data, err := r.namespace.Encode(value)
	if err != nil {
		return nil, err
	}
	return slices.Clone(data), checkPair(r.leased.key, data)
}

// IsRegistered reports whether the key is known to exist. It is false after a loss, and after a TTL without a renewal.
func (r *Registration[T]) IsRegistered() bool { return r.ctx.Err() == nil && r.leased.timeLeft() > 0 }

// Done returns a channel that is closed when the registration has ended.
func (r *Registration[T]) Done() <-chan struct{} { return r.ctx.Done() }

// Err returns nil until the registration has ended, and then ErrClosed or the permanent error that ended it.
func (r *Registration[T]) Err() error {
	if cause := context.Cause(r.ctx); cause != errClientClosed {
		return cause
	}
	return ErrClosed
}

// Close ends the registration and deletes its key. After 2 s, it returns ErrUncertain and continues in the
// background. If the deletion fails, the key expires after its TTL.
func (r *Registration[T]) Close() error {
	r.end(ErrClosed)
	select {
	case <-r.revoked:
		return r.revokeErr
	case <-time.After(cleanupGrace):
		return fmt.Errorf("%w: the deletion of the registration's key continues in the background", ErrUncertain)
	}
}
