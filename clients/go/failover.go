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

// attemptContext returns a context that ends when the call should move on from the link's server.
// Most attempts end within milliseconds, so it creates only one context and one timer.
func (d *delivery) attemptContext(caller context.Context, l *link) (context.Context, func()) {
	server := l.server
	left := time.Until(d.deadline)
	timeout := min(left, d.forThisRound(cmp.Or(d.client.config.TryTimeout, maxTimeout)))
	// A short call leaves a third of its time for the next server, unless this server responds to a ping.
	isShort := d.attempts == 0 && d.wait == 0 && left < idleAttemptTimeout+time.Second
	var checkAfter time.Duration
	switch {
	case len(d.servers) == 1:
		checkAfter = timeout
	case isShort:
		checkAfter = left / 3
	default:
		checkAfter = d.forThisRound(max(idleAttemptTimeout+8*server.RoundTrip(), d.client.config.TryTimeout)) - idlePeriod
	}
	ctx, cancel := context.WithCancel(d.scope)
	timer := time.AfterFunc(min(checkAfter, timeout), func() {
		defer cancel()
		rest, stop := context.WithTimeout(ctx, timeout-checkAfter)
		defer stop()
		if !isShort {
			l.awaitIdle(rest)
		} else if rest.Err() == nil && server.Responds(rest, l.openConn(), left/3) {
			<-rest.Done()
		}
		if d.finishesDownload && rest.Err() != nil && l.openConn() != nil {
			l.awaitIdle(ctx)
		}
	})
	if d.failOverAfter > 0 && len(d.servers) > 1 {
		limit := d.forThisRound(max(d.failOverAfter, 3*server.RoundTrip()))
		go d.progressOn(l).onStall(ctx, d.wait, limit-d.wait, cancel)
	}
	detach := func() bool { return false }
	if caller.Done() != nil {
		detach = context.AfterFunc(caller, cancel)
	}
	return ctx, func() {
		detach()
		timer.Stop()
		cancel()
	}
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
