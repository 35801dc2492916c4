package kv

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"
)

// LeadOptions configures Client.Lead.
type LeadOptions struct {
	// TTL is how long the lock lasts without a renewal. The default is 10 seconds, and the minimum is 2 seconds.
	TTL time.Duration
	// Value describes the leader. Other clients can read it with Holders.
	Value []byte
}

// Lead campaigns for a lock, also during outages and in a full store, and runs work while it holds that lock. The
// context that work receives ends when the lock is lost, ctx ends, or the client starts to shut down. The lock is
// released only after work has returned. Until then, work can read and write with another context, even during Shutdown.
//
// Lead campaigns again if the lock was lost, or if work failed with ErrUnavailable, ErrUncertain, ErrDenied or ErrLost.
// Otherwise it returns the result of work. It returns nil if it stops because of ctx, Shutdown or Close. It logs the
// errors of work that it does not return.
func (c *Client) Lead(
	ctx context.Context, name string, options LeadOptions, work func(context.Context, *Lock) error,
) error {
	if c.accepting.Err() != nil {
		return ErrClosed
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stop := context.AfterFunc(c.accepting, func() { cancel(errClientClosed) })
	defer stop()
	candidacy := &job{}
	for ctx.Err() == nil {
		var failure error
		observed := func(ctx context.Context, lock *Lock) error {
			err := work(ctx, lock)
			if err != nil && !onlyReflects(ctx, err) {
				failure = err
			}
			return err
		}
		wasLost, err := c.serveTerm(ctx, candidacy, name, LockOptions{TTL: options.TTL, Value: options.Value}, observed)
		wasRejected := isRejection(err) && candidacy.hasSucceeded.Load()
		if !wasLost && !wasRejected && !isDisruption(err) && !c.isStoppedBy(ctx, err) {
			return err
		}
		if failure != nil {
			slog.Warn("a leader failed during a loss, an outage, a denial or a shutdown", "lock", name, "error", failure)
		}
		if wasRejected {
			sleep(ctx, maxRejectedPause)
		} else {
			sleep(ctx, pause)
		}
	}
	return nil
}

// serveTerm acquires the lock, runs work, and releases the lock.
func (c *Client) serveTerm(
	ctx context.Context, candidacy *job, name string, options LockOptions, work func(context.Context, *Lock) error,
) (wasLost bool, _ error) {
	section := &criticalSection{hasWork: true, isLeader: true}
	// The work's own calls do not belong to the job, so they are not retried.
	campaigning := withJob(ctx, candidacy)
	acquire := func() (*Lock, error) { return c.acquire(campaigning, name, options, section) }
	lock, err := retryWhile(ctx, c, isOutageOrFull, acquire)
	if err != nil {
		return false, err
	}
	err = c.runAndRelease(ctx, lock, section, work)
	wasLost = lock.loss() != nil
	if (wasLost || isDisruption(err) || isRejection(err)) && !lock.isReleased.Load() && ctx.Err() == nil {
		// On a gateway, the entry can outlast an outage by its whole TTL, and would block every candidate.
		_, _ = retryWhile(campaigning, c, isOutageOrFull, func() (any, error) { return nil, lock.giveBack(campaigning) })
	}
	return wasLost, err
}

// isStoppedBy reports whether err only reflects the end of ctx or of the client.
func (c *Client) isStoppedBy(ctx context.Context, err error) bool {
	if errors.Is(err, ErrClosed) {
		return c.accepting.Err() != nil
	}
	// A call can notice the deadline just before the context does.
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) <= 0 {
		<-ctx.Done()
	}
	return ctx.Err() != nil && (errors.Is(err, ctx.Err()) || errors.Is(err, context.Cause(ctx)))
}

// isDisruption reports whether an outage, or the loss of any lock or lease, has contributed to err.
func isDisruption(err error) bool {
	var lost *lostError
	wasReleased := errors.As(err, &lost) && lost.isDeliberate
	return isOutage(err) || errors.Is(err, ErrLost) && !wasReleased
}

// onlyReflects reports whether err only shows that a function has obeyed the end of its context.
func onlyReflects(ctx context.Context, err error) bool {
	if err == nil || ctx.Err() == nil {
		return false
	}
	switch wrapper := err.(type) {
	case interface{ Unwrap() []error }:
		return !slices.ContainsFunc(wrapper.Unwrap(), func(part error) bool { return !onlyReflects(ctx, part) })
	case interface{ Unwrap() error }:
		return onlyReflects(ctx, wrapper.Unwrap())
	}
	return errors.Is(err, ErrLost) || errors.Is(err, ctx.Err()) || errors.Is(context.Cause(ctx), err)
}
