package kv

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"
)

// cleanupGrace is how long a request that frees a lock may continue after its context has ended.
const cleanupGrace = 2 * time.Second

// lifecycle tracks a client's operations, so that Close and Shutdown can cancel them or wait for them.
type lifecycle struct {
	// These contexts end in this order. Shutdown ends accepting first, and Close ends connected after its cleanup.
	accepting, open, connected context.Context
	stopAccepting, cancelAll   context.CancelFunc
	disconnect                 context.CancelCauseFunc
	// These supply the attempts that end with open and with connected.
	whileOpen, whileConnected attemptTimers

	// admission prevents an operation from starting while a context above is being canceled.
	admission  sync.RWMutex
	operations sync.WaitGroup
	// lateCalls counts the calls that were admitted during Shutdown, because a lock was in use.
	lateCalls sync.WaitGroup
	releases  sync.WaitGroup
	callbacks callbacks
	// manualLocks has the locks of Client.Lock that are neither released nor lost.
	manualLocks manualLocks

	// Overlapping calls of Shutdown share one drain and its result.
	drainOnce sync.Once
	// overdue is closed when only functions of WithLock are left that Shutdown no longer waits for.
	overdue chan struct{}
	// drainErr is set when drained is closed.
	drained  chan struct{}
	drainErr error
}

func newLifecycle() *lifecycle {
	l := &lifecycle{overdue: make(chan struct{}), drained: make(chan struct{})}
	l.connected, l.disconnect = context.WithCancelCause(context.Background())
	l.open, l.cancelAll = context.WithCancel(l.connected)
	l.accepting, l.stopAccepting = context.WithCancel(l.open)
	l.whileOpen.scope = l.open
	l.whileConnected.scope = l.connected
	return l
}

// Close cancels all calls and watches. It waits for lock waiters to leave their queues and for releases in progress,
// which takes a few seconds if no server responds. Held locks and leases are reported as lost and expire after their
// TTL, because the code that they protect may still be running. Shutdown instead waits for that code. Both methods end
// the client's caches and registrations.
func (c *Client) Close() error {
	c.admission.Lock()
	c.cancelAll()
	c.admission.Unlock()
	c.operations.Wait()
	c.lateCalls.Wait()
	c.releases.Wait()
	c.disconnect(nil)
	return nil
}

// Shutdown closes the client gracefully. It cancels watches, lock waits, registrations and the contexts of all locks. It
// waits for the functions of WithLock and Lead, for the Release of every other lock, and for the calls in flight. The
// client accepts calls and renews all its locks and leases meanwhile. It then revokes the leases that Lease created. It
// also repeats the releases that have failed earlier, such as that of Lead, and returns an error if they fail again.
//
// Shutdown returns when ctx ends, or when a function of WithLock has run for its lock's TTL. If a function is still
// running then, the shutdown continues in the background. Otherwise, it continues like Close. If ctx has no deadline, it
// waits Config.Timeout for a Release. A lock that is not released in time expires. Shutdown then returns an error, as it
// does if ctx has ended.
//
// If ctx has already ended at the call, as after a signal, Shutdown has 2 seconds. During an outage, it closes the
// client within 5 seconds, and returns ErrUnavailable.
func (c *Client) Shutdown(ctx context.Context) error {
	if ctx.Err() != nil {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(context.WithoutCancel(ctx), cleanupGrace)
		defer cancel()
	}
	err := c.shutDown(ctx)
	if context.Cause(c.connected) == errShutdownInOutage {
		return errShutdownInOutage
	}
	return err
}

func (c *Client) shutDown(ctx context.Context) error {
	if c.open.Err() != nil {
		c.Close()
		return ctx.Err()
	}
	c.drainOnce.Do(c.startDrain)
	select {
	case <-c.overdue:
	case <-c.open.Done():
	case <-ctx.Done():
	}
	if c.callbacks.running.Load() > 0 {
		if c.open.Err() != nil {
			return withContextError(ctx, ErrClosed)
		}
		go c.closeAfterCallbacks()
		return ctx.Err()
	}
	stop := context.AfterFunc(ctx, func() {
		c.manualLocks.abandon()
		c.Close()
	})
	defer stop()
	if _, hasDeadline := ctx.Deadline(); !hasDeadline {
		limit := time.AfterFunc(c.config.Timeout, c.manualLocks.abandon)
		defer limit.Stop()
	}
	<-c.drained
	if c.drainErr != nil {
		return withContextError(ctx, c.drainErr)
	}
	return nil
}

func (c *Client) startDrain() {
	c.admission.Lock()
	c.stopAccepting()
	c.admission.Unlock()
	go c.closeOnOutage()
	go func() {
		defer close(c.drained)
		defer c.Close()
		c.drainErr = c.drain()
	}()
}

// closeAfterCallbacks limits a drain that no call of Shutdown waits for any more.
func (c *Client) closeAfterCallbacks() {
	for c.callbacks.running.Load() > 0 && c.open.Err() == nil {
		sleep(c.open, look)
	}
	sleep(c.open, c.config.Timeout)
	c.manualLocks.abandon()
	c.Close()
}

// drain waits for the calls in flight and for the holders of locks, and then revokes the client's leases.
func (c *Client) drain() error {
	// No callback begins after this, because acquiring its lock is an operation.
	c.operations.Wait()
	c.callbacks.awaited.Wait()
	close(c.overdue)
	c.callbacks.all.Wait()
	failures := []error{c.manualLocks.awaitReleases()}
	// A call that has seen the last lock in use is counted by the time that the mutex is free.
	c.admission.Lock()
	c.admission.Unlock()
	c.lateCalls.Wait()
	if c.open.Err() != nil {
		return ErrClosed
	}

	c.mu.Lock()
	owned := slices.Collect(maps.Keys(c.owned))
	c.forgetEndedReleases()
	unreleased := slices.Collect(maps.Keys(c.unreleased))
	c.mu.Unlock()
	// A lease that was just detached may still be registered.
	owned = slices.DeleteFunc(owned, func(held *kept) bool { return held.Err() != nil })
	owned = append(owned, unreleased...)
	results := make(chan error)
	for _, held := range owned {
		go func() { results <- held.release(c.open, held.shutdownCause()) }()
	}
	for range owned {
		failures = append(failures, <-results)
	}
	return errors.Join(failures...)
}

func (l *lifecycle) hasLockInUse() bool {
	return l.callbacks.running.Load() > 0 || len(l.manualLocks.held()) > 0
}

// letShutdownFinish lets Shutdown revoke the leases after the last lock's release, because the program may exit next.
func (l *lifecycle) letShutdownFinish() {
	if l.accepting.Err() != nil && !l.hasLockInUse() {
		sleep(l.open, cleanupGrace)
	}
}

// operation is the context of an admitted operation, which may consist of several requests.
type operation struct {
	context.Context
	// deadline is shared by all requests. If it is zero, each request has its own timeout, and is not canceled by
	// Close unless its context is.
	deadline time.Time
	// queuedCall is the report that was started in the call queue, until the first request takes it over.
	queuedCall *callReport
}

type operationKey struct{}

func (o *operation) Value(key any) any {
	if key == (operationKey{}) {
		return o
	}
	return o.Context.Value(key)
}

// sharedDeadline returns the deadline of the operation that ctx belongs to, if it has one.
func sharedDeadline(ctx context.Context) (time.Time, bool) {
	if o, ok := ctx.Value(operationKey{}).(*operation); ok {
		return o.deadline, !o.deadline.IsZero()
	}
	return time.Time{}, false
}

// withoutAdmission returns a context for requests that bypass the queue and continue during Shutdown.
func withoutAdmission(ctx context.Context) context.Context { return &operation{Context: ctx} }

// admit adds an operation to group, unless gate has ended.
func (l *lifecycle) admit(ctx, gate context.Context, group *sync.WaitGroup) error {
	l.admission.RLock()
	defer l.admission.RUnlock()
	if gate.Err() != nil {
		return withContextError(ctx, ErrClosed)
	}
	group.Add(1)
	return nil
}

// admitCall admits a call until Shutdown starts, and after that while a lock is in use (rule 8.5).
func (l *lifecycle) admitCall(ctx context.Context) (end func(), _ error) {
	l.admission.RLock()
	defer l.admission.RUnlock()
	group := &l.operations
	if l.accepting.Err() != nil {
		if l.open.Err() != nil || !l.hasLockInUse() {
			return nil, withContextError(ctx, ErrClosed)
		}
		group = &l.lateCalls
	}
	group.Add(1)
	return group.Done, nil
}

// admitUntil admits an operation whose context is canceled when gate ends. The operation can then still clean up.
func (l *lifecycle) admitUntil(ctx, gate context.Context, group *sync.WaitGroup) (context.Context, func(), error) {
	if err := l.admit(ctx, gate, group); err != nil {
		return nil, nil, err
	}
	ctx, cancel := context.WithCancelCause(withoutAdmission(ctx))
	stop := context.AfterFunc(gate, func() { cancel(errClientClosed) })
	return ctx, func() {
		stop()
		cancel(nil)
		group.Done()
	}, nil
}

// beginWait admits a watch request, a lock wait or a registration. Shutdown cancels it.
func (c *Client) beginWait(ctx context.Context) (_ context.Context, end func(), _ error) {
	return c.admitUntil(ctx, c.accepting, &c.operations)
}

// beginRelease admits the release of a lock or lease, which is also allowed during Shutdown.
func (c *Client) beginRelease(ctx context.Context) (_ context.Context, end func(), _ error) {
	return c.admitUntil(ctx, c.open, &c.releases)
}

type seriesKey struct{}

// beginSeries admits a series of calls that each have their own timeout. Shutdown lets all of them run.
func (c *Client) beginSeries(ctx context.Context) (_ context.Context, end func(), _ error) {
	if ctx.Value(seriesKey{}) != nil {
		return ctx, func() {}, nil
	}
	end, err := c.admitCall(ctx)
	if err != nil {
		return nil, nil, err
	}
	return context.WithValue(ctx, seriesKey{}, true), end, nil
}

// beginUnqueued admits an operation that has Config.Timeout for all of its requests. Shutdown lets it finish, and
// Close cancels its requests.
func (c *Client) beginUnqueued(ctx context.Context) (_ *operation, end func(), err error) {
	// A series has been admitted as a whole.
	end = func() {}
	if ctx.Value(seriesKey{}) == nil {
		end, err = c.admitCall(ctx)
	} else if c.open.Err() != nil {
		err = withContextError(ctx, ErrClosed)
	}
	if err != nil {
		return nil, nil, err
	}
	return &operation{Context: ctx, deadline: time.Now().Add(c.config.Timeout)}, end, nil
}

// withGrace returns a context that ends the grace period later than ctx.
func withGrace(ctx context.Context, grace time.Duration) (context.Context, func()) {
	late, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
	stop := context.AfterFunc(ctx, func() {
		sleep(late, grace)
		cancel(context.Cause(ctx))
	})
	return late, func() {
		stop()
		cancel(nil)
	}
}

// finishInBackground runs a write until ttl after ctx has ended, but waits for it only until cleanupGrace after ctx has
// ended. If the write succeeds later than that, its result goes to undo.
func finishInBackground[T any](
	ctx context.Context, ttl time.Duration, send func(context.Context) (T, error), undo func(T),
) (T, error) {
	waiting, stopWaiting := withGrace(ctx, cleanupGrace)
	defer stopWaiting()
	var result, none T
	done := make(chan error)
	go func() {
		late, cancel := withGrace(ctx, ttl)
		defer cancel()
		var err error
		result, err = send(late)
		select {
		case done <- err:
		case <-waiting.Done():
			if err == nil {
				undo(result)
			}
		}
	}()
	select {
	case err := <-done:
		return result, err
	case <-waiting.Done():
		return none, fmt.Errorf("%w: no server has responded yet", ErrUncertain)
	}
}
