package kv

import (
	"cmp"
	"context"
	"sync"
	"time"
)

const (
	// stallTimeout is how long calls may time out or be canceled, with none completing, before a server is left.
	stallTimeout = time.Second
	// idleAttemptTimeout ends an attempt on a server that responds only to pings. It is longer than the default
	// request timeout of a server.
	idleAttemptTimeout = 3500 * time.Millisecond
	// idlePeriod is how long a connection is observed to decide whether it is transferring data.
	idlePeriod = 2 * time.Second
)

// leave makes new calls start with the next server, unless they have already moved away from this server.
func (c *Client) leave(failed *server) {
	if c.preferred.CompareAndSwap(failed, serverAfter(failed, c.servers())) {
		c.discovery.signal()
		c.nearest.noteFailover()
	}
}

// attemptLimits decides when a call moves on from the server of one attempt.
type attemptLimits struct {
	link *link
	// checkAfter is when the client starts to check the server, and timeout is when the attempt ends in any case.
	checkAfter, timeout time.Duration
	// A short call leaves a third of its time for the next server, unless this server responds within pingTimeout.
	isShort          bool
	pingTimeout      time.Duration
	finishesDownload bool
}

func (d *delivery) limitsOn(l *link) attemptLimits {
	left := time.Until(d.deadline)
	limits := attemptLimits{
		link:             l,
		timeout:          min(left, d.forThisRound(cmp.Or(d.client.config.TryTimeout, maxTimeout))),
		isShort:          d.attempts == 0 && d.wait == 0 && left < idleAttemptTimeout+time.Second,
		pingTimeout:      left / 3,
		finishesDownload: d.finishesDownload,
	}
	switch {
	case len(d.servers) == 1:
		limits.checkAfter = limits.timeout
	case limits.isShort:
		limits.checkAfter = left / 3
	default:
		limits.checkAfter = d.forThisRound(max(idleAttemptTimeout+8*l.server.RoundTrip(), d.client.config.TryTimeout)) - idlePeriod
	}
	return limits
}

// await runs from checkAfter on, and returns when the call should move on or ctx ends.
func (a attemptLimits) await(ctx context.Context) {
	l := a.link
	rest, stop := context.WithTimeout(ctx, a.timeout-a.checkAfter)
	defer stop()
	if !a.isShort {
		l.awaitIdle(rest)
	} else if rest.Err() == nil && l.server.Responds(rest, l.openConn(), a.pingTimeout) {
		<-rest.Done()
	}
	if a.finishesDownload && rest.Err() != nil && l.openConn() != nil {
		l.awaitIdle(ctx)
	}
}

// runningAttempt has a context that ends when the call should move on. The context must not be used after end.
type runningAttempt struct {
	*attemptTimer
	timers *attemptTimers
	// detach is nil if the caller's context cannot end.
	detach        func() bool
	watchesStalls bool
}

func (d *delivery) beginAttempt(caller context.Context, l *link) runningAttempt {
	a := runningAttempt{attemptTimer: d.timers.start(d.limitsOn(l)), timers: d.timers}
	if d.failOverAfter > 0 && len(d.servers) > 1 {
		a.watchesStalls = true
		limit := d.forThisRound(max(d.failOverAfter, 3*l.server.RoundTrip()))
		go d.progressOn(l).onStall(a.ctx, d.wait, limit-d.wait, a.cancel)
	}
	if caller.Done() != nil {
		a.detach = context.AfterFunc(caller, a.cancel)
	}
	return a
}

func (a runningAttempt) end() {
	isCanceled := a.detach != nil && !a.detach()
	a.timers.stop(a.attemptTimer, isCanceled || a.watchesStalls)
}

func (d *delivery) progressOn(l *link) *progress {
	if d.isWrite {
		return &l.writes
	}
	return &l.reads
}

// forThisRound doubles a timeout for each completed round, and adds the time that the server is asked to wait.
func (d *delivery) forThisRound(timeout time.Duration) time.Duration {
	// Both caps prevent an overflow.
	return min(timeout, maxTimeout)<<min(d.attempts/len(d.servers), 20) + d.wait
}

// awaitIdle returns when the link has transferred no data for idlePeriod, or when ctx ends.
func (l *link) awaitIdle(ctx context.Context) {
	if l.openConn() == nil {
		sleep(ctx, idlePeriod)
	}
	for ctx.Err() == nil {
		if conn := l.openConn(); conn == nil || !conn.IsTransferring(ctx, idlePeriod) {
			return
		}
	}
}

// progress detects a server that completes no calls, even if each caller waits only briefly.
type progress struct {
	mu          sync.Mutex
	completedAt time.Time
	// completedDue is when the response to the last completed call was due.
	completedDue time.Time
	// stalledSince is when the response to the first abandoned call was due. It is zero after a completed call.
	stalledSince time.Time
}

func (p *progress) complete(due time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.completedAt = time.Now()
	p.completedDue = due
	p.stalledSince = time.Time{}
}

// onStall calls react when a response that is due after wait is late by limit, unless ctx ends first. It keeps waiting
// while the server completes earlier calls, because a repeated request would only add to the cluster's backlog.
func (p *progress) onStall(ctx context.Context, wait, limit time.Duration, react func()) {
	due := time.Now().Add(wait)
	for left := wait + limit; left > 0; left = p.patienceLeft(due, limit) {
		if sleep(ctx, left); ctx.Err() != nil {
			return
		}
	}
	react()
}

// patienceLeft returns how much of limit is left since the last completed call, or 0 if that call was due later.
func (p *progress) patienceLeft(due time.Time, limit time.Duration) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.completedDue.After(due) {
		return 0
	}
	return limit - time.Since(p.completedAt)
}

// abandon records a call that ended without the response that was expected from the time due. It reports whether the
// client should leave the server.
func (p *progress) abandon(due time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if due.After(time.Now()) || p.completedAt.After(due) {
		return false
	}
	if p.stalledSince.IsZero() || due.Before(p.stalledSince) {
		p.stalledSince = due
	}
	if time.Since(p.stalledSince) < stallTimeout {
		return false
	}
	p.stalledSince = time.Time{}
	return true
}
