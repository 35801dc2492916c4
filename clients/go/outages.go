package kv

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"
)

// outageWarningDelay is how long an operation may be cut off before a client without OnOutage logs a warning.
const outageWarningDelay = 10 * time.Second

// isOutage reports whether a call failed because no server worked, and could succeed later.
func isOutage(err error) bool {
	return (errors.Is(err, ErrUnavailable) || errors.Is(err, ErrUncertain)) && !errors.Is(err, errLasting)
}

// isRejection reports whether an error lasts until an operator acts, as a denial or a bad certificate does.
func isRejection(err error) bool { return errors.Is(err, ErrDenied) || errors.Is(err, errLasting) }

func isOutageOrFull(err error) bool { return isOutage(err) || errors.Is(err, ErrNoSpace) }

// outlast repeats a call during an outage, but not before the first response, because the addresses may be wrong.
func outlast[T any](ctx context.Context, c *Client, ask func() (T, error)) (T, error) {
	return retryWhile(ctx, c, func(err error) bool { return isOutage(err) && c.hasReachedServer.Load() }, ask)
}

// retryWhile repeats a call while its error is temporary, or while the job in ctx retries it. It reports that period as
// an outage.
func retryWhile[T any](ctx context.Context, c *Client, isTemporary func(error) bool, ask func() (T, error)) (T, error) {
	job := jobOf(ctx)
	warn := c.outages.warnIfProlonged()
	var denial *error
	delay := pause
	endRejection := func() {}
	defer func() { endRejection() }()
	for failures := 0; ; failures++ {
		recoveries := c.outages.recoveries.Load()
		result, err := ask()
		if err == nil {
			if job != nil {
				job.denial.Store(nil)
			}
			endRejection()
			c.outages.end()
		}
		if !isTemporary(err) && !job.retries(err) {
			return result, err
		}
		if !isAnyOf(err, []error{ErrUnavailable, ErrUncertain, ErrNoSpace}) {
			denial = &err
		}
		if !isOutageOrFull(err) {
			if delay == pause {
				endRejection = c.outages.beginRejection()
			}
			delay = min(2*delay, maxRejectedPause)
			// The certificate's files may have been renewed already, so a new connection gets a try before any report.
			if failures == 0 {
				continue
			}
		}
		if job != nil && denial != nil {
			job.denial.Store(denial)
		}
		if sleep(ctx, delay); ctx.Err() != nil {
			return result, withContextError(ctx, err)
		}
		if c.outages.report != nil {
			c.outages.begin(err, recoveries)
		}
		warn(err)
	}
}

// outages reports each outage once, however many operations it affects (rule 7.5).
type outages struct {
	// report is Config.OnOutage.
	report       func(error)
	warningDelay time.Duration
	// recoveries counts the reported outages that have ended.
	recoveries atomic.Uint64
	// rejections counts the requests of jobs that are being rejected. The outage lasts until all succeed, even if other
	// calls work.
	rejections atomic.Int32

	mu         sync.Mutex
	isReported bool
	callbacks  callbackQueue
}

// warnIfProlonged returns a function that receives the consecutive failures of one operation.
func (o *outages) warnIfProlonged() func(error) {
	var since time.Time
	var recoveries uint64
	return func(err error) {
		if latest := o.recoveries.Load(); since.IsZero() || latest != recoveries {
			since = time.Now()
			recoveries = latest
		}
		if o.report == nil && time.Since(since) >= o.warningDelay {
			o.begin(err, recoveries)
		}
	}
}

// begin reports an outage. It ignores the failure of a call that started before the latest recovery.
func (o *outages) begin(err error, recoveries uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.isReported || recoveries != o.recoveries.Load() {
		return
	}
	o.isReported = true
	if o.report != nil {
		o.callbacks.add(o.report, err)
	} else if errors.Is(err, ErrDenied) {
		slog.Warn("the Sundial client lacks a permission, and keeps retrying. Check its certificate and permissions", "error", err)
	} else if isRejection(err) {
		slog.Warn("the Sundial servers reject a job; the client keeps retrying. Check its certificate and permissions", "error", err)
	} else {
		slog.Warn("no Sundial server is available; the client keeps retrying. Check the servers and their addresses", "error", err)
	}
}

// beginRejection counts a rejected request until the returned function is first called.
func (o *outages) beginRejection() (end func()) {
	o.rejections.Add(1)
	return sync.OnceFunc(func() { o.rejections.Add(-1) })
}

func (o *outages) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.isReported || o.rejections.Load() > 0 {
		return
	}
	o.isReported = false
	o.recoveries.Add(1)
	if o.report != nil {
		o.callbacks.add(o.report, nil)
	}
}
