package kv

import (
	"context"
	"errors"
	"fmt"
	"time"
)

const (
	// shutdownCheckPause is the time before each check of the cluster, so a prompt shutdown makes no extra request.
	shutdownCheckPause = 500 * time.Millisecond
	// shutdownCheckTimeout is long enough for an election, and lets a shutdown end within 5 s of an outage.
	shutdownCheckTimeout = 3500 * time.Millisecond
)

var errShutdownInOutage = fmt.Errorf("%w: the shutdown gave up, so locks and leases expire after their TTL", ErrUnavailable)

// closeOnOutage checks the cluster until the client is closed, and closes it if the cluster is unavailable (rule 8.8).
func (c *Client) closeOnOutage() {
	for sleep(c.open, shutdownCheckPause); c.open.Err() == nil; sleep(c.open, shutdownCheckPause) {
		if c.isClusterDown() {
			c.admission.Lock()
			c.disconnect(errShutdownInOutage)
			c.admission.Unlock()
		}
	}
}

// isClusterDown renews a lease that does not exist. That needs a leader, changes nothing, and waits in no queue.
func (c *Client) isClusterDown() bool {
	id := newLeaseID()
	ctx, cancel := context.WithTimeout(c.open, shutdownCheckTimeout)
	defer cancel()
	renew := func(ctx context.Context, options callOptions) (time.Duration, error) {
		return c.renewLease(ctx, id, options)
	}
	// The call can fail sooner, at the client's own timeout.
	for ctx.Err() == nil {
		_, err := c.renewWithBackup(withoutAdmission(inBackground(ctx)), shutdownCheckTimeout, renew)
		if !isOutage(err) && !errors.Is(err, context.DeadlineExceeded) {
			return false
		}
		sleep(ctx, pause)
	}
	return c.open.Err() == nil
}
