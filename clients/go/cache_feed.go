package kv

import (
	"context"
	"errors"
	"log/slog"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// cacheFeed makes the requests that load a cache and keep it up to date.
type cacheFeed struct {
	client *Client
	// spans do not overlap.
	spans     []Span
	withLocks bool
	// followsRestores makes the feed load a restored cluster, instead of ending. Such a feed cannot be hurried.
	followsRestores bool
	state           *cacheState
	job             job
	reports         cacheReports
	// hurry requests an extra poll, because a long poll does not return for a revision that changed only other keys.
	hurry wakeup
}

// loadFirst makes the first load.
func (f *cacheFeed) loadFirst(ctx context.Context) error {
	for _, span := range f.spans {
		if err := checkWatchedSpan(span); err != nil {
			return err
		}
	}
	if f.job.waitsForCluster {
		return f.loadAsJob(ctx)
	}
	return f.load(ctx, false)
}

// start follows the store in the background. Without an earlier load, it begins with one.
func (f *cacheFeed) start() {
	f.job.hasSucceeded.Store(true)
	go func() {
		f.state.end(f.followClusters())
		f.reports.ended(f.state.err())
	}()
	go f.pollOnRequest()
}

// followClusters returns the error that ends the cache.
func (f *cacheFeed) followClusters() error {
	err := f.follow()
	owner := f.client
	for f.followsRestores && isRestore(err) {
		slog.Warn("the Sundial cluster was restored or replaced, so the settings are loaded again")
		f.state.forgetCluster()
		// The application's client stays bound to its cluster.
		f.client = f.client.unboundCopy()
		stop := context.AfterFunc(owner.accepting, func() { f.state.end(ErrClosed) })
		err = f.follow()
		stop()
		f.client.Close()
	}
	return err
}

func isRestore(err error) bool {
	return errors.Is(err, ErrOtherCluster) || errors.Is(err, ErrFutureRevision)
}

// follow returns the error after which the feed cannot continue with its client.
func (f *cacheFeed) follow() (err error) {
	if !f.state.hasLoaded() {
		err = f.reload()
	}
	for err == nil {
		wait := watchWait
		// The rest of a backlog may change only other keys, for which a long poll would not return. A poll without
		// any wait would use the connection of the application's calls, and delay them.
		if f.state.isBehind() || f.state.isStale() {
			wait = time.Millisecond
		}
		err = f.poll(wait)
		// A gateway returns ErrTooLarge for a revision whose changes do not fit in one response.
		if errors.Is(err, ErrCompacted) || errors.Is(err, ErrTooLarge) || (err == nil && f.state.isFarBehind()) {
			err = f.reload()
		}
	}
	return err
}

func (f *cacheFeed) pollOnRequest() {
	for {
		select {
		case <-f.hurry:
			// While the cache is behind, follow's polls return at once. It also handles an error that persists.
			if !f.state.isBehind() {
				_ = f.poll(0)
			}
		case <-f.state.ctx.Done():
			return
		}
	}
}

func (f *cacheFeed) poll(wait time.Duration) error {
	revision, _ := f.state.position()
	w := watch{client: f.client, span: f.spans[0], others: f.spans[1:], withLocks: f.withLocks, next: revision + 1, onFailure: f.state.markStale}
	sentAt := now()
	answer, err := w.ask(withJob(f.state.ctx, &f.job), wait)
	if err == nil {
		f.reports.invalid(f.state.apply(answer, w.storeRevision, sentAt))
	}
	return err
}

func (f *cacheFeed) reload() error {
	f.state.markStale()
	return f.loadAsJob(inBackground(f.state.ctx))
}

// loadAsJob is like load, but repeats its requests, and ends when the client shuts down.
func (f *cacheFeed) loadAsJob(ctx context.Context) error {
	ctx, end, err := f.client.beginWait(withJob(ctx, &f.job))
	if err != nil {
		return err
	}
	defer end()
	return f.load(ctx, true)
}

// load reads a new copy beside the old copy. It starts again if a compaction interrupts it.
func (f *cacheFeed) load(ctx context.Context, outlasts bool) error {
	for {
		loaded, err := f.readAll(ctx, outlasts)
		if err == nil {
			f.reports.invalid(f.state.replace(loaded))
		}
		if !isRevisionUnreadable(err) {
			return err
		}
	}
}

// readAll reads all spans at the revision of the first page.
func (f *cacheFeed) readAll(ctx context.Context, outlasts bool) (*cachedPairs, error) {
	loaded := newCachedPairs()
	for _, span := range f.spans {
		args := listArgs(span, wire.KV_LIST_PAIRS, nil)
		args.Revision = loaded.revision
		if f.withLocks {
			WithLocks()(&args)
		}
		for page, err := range f.client.pages(ctx, args, outlasts) {
			if err != nil {
				return nil, err
			}
			for _, pair := range page.Pairs {
				if !f.state.hides(pair) {
					loaded.apply(KindPut, pair)
				}
			}
			if err = loaded.requireAtMost(f.state.maxBytes); err != nil {
				return nil, err
			}
			loaded.revision = page.Revision
		}
		// The store is still empty. A further read at revision 0 would see later writes.
		if loaded.revision == 0 {
			break
		}
	}
	return loaded, nil
}
