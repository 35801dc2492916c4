package kv

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// Timers stand still while the machine sleeps, so none runs for longer.
const look = 500 * time.Millisecond

// releaseOptions leaves time to try a second server within cleanupGrace.
var releaseOptions = callOptions{traffic: renewalTraffic, isWrite: true, failOverAfter: cleanupGrace / 2}

// kept is a lease or a lock, which is renewed until it is released or lost.
type kept struct {
	what     string
	client   *Client
	ctx      context.Context
	end      context.CancelCauseFunc
	giveBack func(context.Context) error
	// caller has the values of the context with which the application has acquired the lock or lease.
	caller context.Context
	// interruptible is set for a lock of Lock or WithLock. It ends with ctx, or earlier when Shutdown calls interrupt.
	interruptible context.Context
	interrupt     context.CancelCauseFunc
	// stopping is set for a lock of Lock or Lead. It ends with ctx, or when Shutdown starts.
	stopping context.Context
	// isManual is true for a lock of Lock, which the application releases itself.
	isManual bool
	// releasing is held for reading by each release in progress, so that Shutdown can wait for them.
	releasing sync.RWMutex
	// isReleased is true once a server has confirmed the release, or the lease was detached.
	isReleased atomic.Bool
	// deletions counts the client's requests in flight that may delete the lock's entry by its key.
	deletions atomic.Int32
	// isGone is true once a server has reported the lease or the entry as missing.
	isGone atomic.Bool
	// deleted is set if the release found that somebody else had deleted the lock's entry.
	deleted atomic.Pointer[lostError]

	mu sync.Mutex
	// Nobody else can have it for ttl after since, which was taken before the call was sent.
	since, ttl time.Duration
}

// renewal returns the new time to live, or ErrLost.
type renewal func(context.Context, callOptions) (time.Duration, error)

func (c *Client) keep(
	ctx context.Context, what string, since, ttl time.Duration, renew renewal, giveBack func(context.Context) error,
) *kept {
	k := &kept{what: what, client: c, giveBack: giveBack, caller: context.WithoutCancel(ctx), since: since, ttl: ttl}
	k.ctx, k.end = context.WithCancelCause(context.Background())
	// On a slow network, connecting could use up the time of the first renewal.
	c.startConnecting(c.preferred.Load().renewals)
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

// releaseOnShutdown registers a lease for as long as it is held.
func (c *Client) releaseOnShutdown(k *kept) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.owned[k] = struct{}{}
	context.AfterFunc(k.ctx, func() {
		c.mu.Lock()
		defer c.mu.Unlock()
		delete(c.owned, k)
	})
}

// heldContext reads the clock whenever it is checked, because a timer fires too late after the process was paused.
type heldContext struct {
	context.Context
	// check cancels the context if the lock or lease is lost.
	check func()
}

func (h *heldContext) Done() <-chan struct{} {
	h.check()
	return h.Context.Done()
}

func (h *heldContext) Err() error {
	h.check()
	return h.Context.Err()
}

// withCallerValues adds the application's values to a context. It leaves out the values that the client has added to
// the caller's context, because they describe an operation that has ended.
type withCallerValues struct {
	context.Context
	caller context.Context
}

func (w withCallerValues) Value(key any) any {
	switch key.(type) {
	case operationKey, seriesKey, jobKey, backgroundKey:
		return nil
	}
	// context.Cause finds the cancellation through a value.
	if own := w.Context.Value(key); own != nil {
		return own
	}
	return w.caller.Value(key)
}

// Context returns a context that is canceled, with ErrLost as its cause, before the lock or lease can expire on the
// servers. Release also cancels it. It has the values of the context with which the lock or lease was acquired.
func (k *kept) Context() context.Context {
	return &heldContext{withCallerValues{k.signal(), k.caller}, func() { k.left() }}
}

// Err returns nil while the lock or lease is certain to be held, and ErrLost afterwards. It reads the clock, so it is
// correct even immediately after the process resumes from a pause.
//
// It also returns ErrLost while the client is deleting the lock's Place, even if the condition of that deletion then
// fails and the lock stays held.
func (k *kept) Err() error {
	if k.deletions.Load() > 0 {
		return fmt.Errorf("%w: %s may be released: the client is deleting its entry", ErrLost, k.what)
	}
	return k.endCause()
}

// signal returns the context that the application sees.
func (k *kept) signal() context.Context {
	if k.interruptible != nil {
		return k.interruptible
	}
	return k.ctx
}

// endCause returns why the lock or lease has ended for the application, or nil if it has not.
func (k *kept) endCause() error {
	k.left()
	return context.Cause(k.signal())
}

// Release revokes the lease, even if ctx is already canceled. If the request fails, the lease expires after its TTL.
// Release may be called more than once, and from any goroutine. It first waits for the writes that the client began
// earlier.
func (k *kept) Release(ctx context.Context) error {
	return k.release(ctx, k.releaseCause())
}

func (k *kept) releaseCause() *lostError {
	return &lostError{what: k.what, why: "it was released", isDeliberate: true}
}

// awaitWrites waits for the client's pending writes. The lock or lease is still renewed meanwhile.
func (k *kept) awaitWrites(ctx context.Context) {
	if finished := k.client.writes.finished(); finished != nil {
		_ = k.client.hooks.reportWait(ctx, func() error {
			select {
			case <-finished:
			case <-k.ctx.Done():
			case <-ctx.Done():
			}
			return contextError(ctx)
		})
	}
}

func (k *kept) release(ctx context.Context, cause *lostError) error {
	if k.isReleased.Load() {
		return nil
	}
	k.releasing.RLock()
	defer k.releasing.RUnlock()
	// Admission comes first, because the application may close the client as soon as the context is canceled.
	ctx, end, err := k.client.beginRelease(ctx)
	if err != nil {
		k.end(cause)
		return err
	}
	defer end()
	ctx, cancel := withGrace(ctx, cleanupGrace)
	defer cancel()
	k.awaitWrites(ctx)
	wasLost := k.left() == 0
	k.end(cause)
	// One of those writes may have deleted the lock's entry.
	if k.isReleased.Load() {
		return nil
	}
	if wasLost {
		// The servers are probably unreachable, so the caller should not wait for the full timeout.
		ctx, cancel = context.WithTimeout(ctx, cleanupGrace)
		defer cancel()
	}
	if err = k.giveBack(ctx); err == nil {
		k.isReleased.Store(true)
	} else {
		k.client.noteFailedRelease(k)
	}
	return err
}

// awaitEnd waits until the lock or lease is lost, or its release has finished.
func (k *kept) awaitEnd() {
	<-k.ctx.Done()
	k.releasing.Lock()
	defer k.releasing.Unlock()
}

func (c *Client) noteFailedRelease(k *kept) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.unreleased[k] = struct{}{}
	c.forgetEndedReleases()
}

// forgetEndedReleases drops the failed releases that have nothing left to release. The caller must hold mu.
func (c *Client) forgetEndedReleases() {
	maps.DeleteFunc(c.unreleased, func(k *kept, _ struct{}) bool { return k.isReleased.Load() || k.mayHaveExpired() })
}

func (k *kept) shutdownCause() *lostError {
	return &lostError{what: k.what, why: "the client was shut down"}
}

// validUntil returns a time a little before the servers may give the lock or lease away, because clocks drift.
// The caller must hold mu.
func (k *kept) validUntil() time.Duration { return k.since + k.ttl - k.ttl/20 }

func (k *kept) mayHaveExpired() bool {
	k.mu.Lock()
	defer k.mu.Unlock()
	return now() >= k.validUntil()
}

func (k *kept) lose(why string) { k.end(&lostError{what: k.what, why: why}) }

func (k *kept) left() time.Duration {
	k.mu.Lock()
	defer k.mu.Unlock()
	left := k.validUntil() - now()
	if left <= 0 {
		k.lose("it could not be renewed in time")
	} else if k.client.open.Err() != nil {
		k.lose("the client is closed")
	} else if k.isGone.Load() && k.deletions.Load() == 0 {
		k.lose("it has expired or was revoked")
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
		ttl, err := k.client.renewWithBackup(withoutAdmission(inBackground(k.ctx)), k.ttl, renew)
		if errors.Is(err, ErrLost) {
			k.isGone.Store(true)
			k.left()
			return
		} else if err != nil {
			sleep(k.ctx, pause)
		} else if k.left() > 0 {
			k.mu.Lock()
			k.since, k.ttl, renewedAt = since, ttl, at
			k.mu.Unlock()
		}
	}
}
