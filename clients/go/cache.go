package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"sync/atomic"
	"time"
)

const (
	defaultCacheBytes = 64 << 20
	// firstHurryDelay is how long WaitFor waits before its second poll. The delay then doubles.
	firstHurryDelay = 5 * time.Millisecond
)

// CacheOptions configures Client.Cache.
type CacheOptions struct {
	// MaxBytes limits the total size of the keys and values. The default is 64 MiB.
	MaxBytes int
	// WithLocks includes the keys of lock holders and waiters.
	WithLocks bool
	// WithoutLocks leaves them out, which is the default. It cannot be combined with WithLocks.
	WithoutLocks bool
	// WaitForCluster repeats the first load until a server responds or the context ends, so the program can start
	// before its cluster.
	WaitForCluster bool
	// OnError is called with ErrUndecodable for each stored value that the codec rejects. The key keeps its last valid
	// value, if it has one. It is also called with the error that ends the cache, such as ErrOtherCluster after a
	// restore, but not with ErrClosed. By default, the cache logs a warning.
	OnError func(error)
}

// Cache is a local copy of a key range, which follows the store. It always shows one revision, and keeps serving during
// an outage. It is safe for concurrent use.
//
// A cache ends with ErrOtherCluster or ErrClosed, or with ErrOutOfLimits beyond its size limit. Get, Entries,
// Changes and WaitFor then fail with that error, except that Get and Entries keep returning the last values after
// ErrOtherCluster. While the servers deny or refuse its requests, Get and Entries fail too.
type Cache[T any] struct {
	namespace *Namespace[T]
	feed      *cacheFeed
	state     *cacheState
	isClosed  atomic.Bool
}

// Cache loads a key range, and keeps it up to date until the cache is closed. The context applies only to the first load.
func (c *Client) Cache(ctx context.Context, span Span, options CacheOptions) (*Cache[[]byte], error) {
	return c.Namespace("").Cache(ctx, span, options)
}

// Cache is like Client.Cache.
func (n *Namespace[T]) Cache(ctx context.Context, span Span, options CacheOptions) (*Cache[T], error) {
	if options.MaxBytes < 0 {
		return nil, fmt.Errorf("%w: MaxBytes must not be negative; got %d", ErrInvalid, options.MaxBytes)
	}
	if options.WithLocks && options.WithoutLocks {
		return nil, errBothLockOptions
	}
	state := newCacheState(cmp.Or(options.MaxBytes, defaultCacheBytes), n.decodeError)
	state.hides = n.hides
	feed := &cacheFeed{client: n.client, spans: []Span{n.prefix.span(span)}, withLocks: options.WithLocks, state: state, hurry: newWakeup()}
	feed.reports.onError = options.OnError
	feed.job.waitsForCluster = options.WaitForCluster
	if err := feed.loadFirst(ctx); err != nil {
		return nil, err
	}
	feed.start()
	return &Cache[T]{namespace: n, feed: feed, state: state}, nil
}

// Get returns a copy of a key's value, without a request. It returns ErrNotFound if the key does not exist, and
// ErrInvalid if the key is outside the cached range.
func (c *Cache[T]) Get(key string) (value T, _ error) {
	storedKey := c.namespace.prefix.key(key)
	pair := c.state.get(storedKey)
	if err := c.readError(); err != nil {
		return value, err
	}
	if !c.feed.spans[0].contains(storedKey) {
		return value, fmt.Errorf("%w: the key %q is outside the cached range; pass the whole key, including the cache's prefix", ErrInvalid, key)
	}
	return c.namespace.valueOf(key, pair)
}

// Entries returns all items of one revision in key order, without a request.
func (c *Cache[T]) Entries() ([]Item[T], error) {
	pairs := c.state.all()
	if err := c.readError(); err != nil {
		return nil, err
	}
	return mapSlice(sortedPairs(pairs), c.namespace.item), nil
}

// readError returns the error that has ended the cache, or its current denial. Shutdown stops the feed at once, but
// the work that it waits for can still read the last revision (rule 13.5).
func (c *Cache[T]) readError() error {
	err := c.state.err()
	isFinishingWork := errors.Is(err, ErrClosed) && c.feed.client.open.Err() == nil
	if (isFinishingWork || isRestore(err)) && !c.isClosed.Load() {
		err = nil
	}
	if denial := c.feed.job.denial.Load(); err == nil && denial != nil {
		return *denial
	}
	return err
}

// Revision returns the revision that the cache shows. It never decreases.
func (c *Cache[T]) Revision() uint64 {
	revision, _ := c.state.position()
	return revision
}

// IsCurrent is false after a failed or overdue poll, during a reload and during a large backlog, until the cache has
// caught up. It reads the clock, so it is false immediately after a long pause of the process.
func (c *Cache[T]) IsCurrent() bool { return c.state.isCurrent() && c.feed.job.denial.Load() == nil }

// Changes first yields the cache's state at the call of Changes, as one batch of KindState with a put for each key, even
// if there is no key. It then yields the changes of each later revision, after the cache has applied them.
// After a reload, or if the consumer falls behind, a batch has the net changes of several revisions.
// The loop ends without an error when ctx ends, as Lead does.
func (c *Cache[T]) Changes(ctx context.Context) iter.Seq2[ItemBatch[T], error] {
	backlog := &changeBacklog{ready: newWakeup()}
	c.state.subscribe(backlog)
	stop := context.AfterFunc(ctx, func() { c.state.unsubscribe(backlog) })
	return func(yield func(ItemBatch[T], error) bool) {
		stop()
		// An earlier loop over this iterator has unsubscribed. This loop then starts with the state again.
		c.state.subscribe(backlog)
		defer c.state.unsubscribe(backlog)
		for ctx.Err() == nil {
			if err := c.state.err(); err != nil {
				yield(ItemBatch[T]{}, err)
				return
			}
			if batch, ok := backlog.take(); ok {
				if !yield(c.namespace.batch(batch), nil) {
					return
				}
				continue
			}
			select {
			case <-backlog.ready:
			case <-ctx.Done():
			case <-c.state.ctx.Done():
			}
		}
	}
}

// WaitFor waits until the cache has reached a revision, such as the revision of the caller's own write.
func (c *Cache[T]) WaitFor(ctx context.Context, revision uint64) error {
	pollDue := time.After(0)
	for delay := firstHurryDelay; ; {
		reached, advanced := c.state.position()
		if err := c.state.err(); err != nil || reached >= revision {
			return err
		}
		select {
		case <-pollDue:
			c.feed.hurry.signal()
			pollDue = time.After(delay)
			delay = min(2*delay, pause)
		case <-advanced:
		case <-c.state.ctx.Done():
		case <-ctx.Done():
			return contextError(ctx)
		}
	}
}

// Close stops following the store.
func (c *Cache[T]) Close() error {
	c.isClosed.Store(true)
	c.state.end(ErrClosed)
	return nil
}
