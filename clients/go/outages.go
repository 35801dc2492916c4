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

func isOutageOrFull(err error) bool { return isOutage(err) || errors.Is(err, ErrNoSpace) }

// outlast repeats a call during an outage, but not before the first response, because the addresses may be wrong.
func outlast[T any](ctx context.Context, c *Client, ask func() (T, error)) (T, error) {
	return retryWhile(ctx, c, func(err error) bool { return isOutage(err) && c.hasReachedServer.Load() }, ask)
}

// retryWhile repeats a call while its error is temporary, and reports that period as an outage.
func retryWhile[T any](ctx context.Context, c *Client, isTemporary func(error) bool, ask func() (T, error)) (T, error) {
	warn := c.outages.warnIfProlonged()
	for {
		recoveries := c.outages.recoveries.Load()
		result, err := ask()
		if err == nil {
			c.outages.end()
		}
		if !isTemporary(err) {
			return result, err
		}
		if sleep(ctx, pause); ctx.Err() != nil {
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
	} else {
		slog.Warn("no Sundial server is available; the client keeps retrying. Check the servers and their addresses", "error", err)
	}
}

func (o *outages) end() {
	o.mu.Lock()
	defer o.mu.Unlock()
	if !o.isReported {
		return
	}
	o.isReported = false
	o.recoveries.Add(1)
	if o.report != nil {
		o.callbacks.add(o.report, nil)
	}
}
