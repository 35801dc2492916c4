package kv

import (
	"context"
	"time"
)

// renewWithBackup renews a lease or lock, and sends a backup call to the next server if the response is late (rule
// 6.1). The first call continues meanwhile. If the cluster's disks are slow, no other server responds sooner, and a
// renewal that started again each time would never finish.
func (c *Client) renewWithBackup(ctx context.Context, ttl time.Duration, renew renewal) (time.Duration, error) {
	type outcome struct {
		ttl time.Duration
		err error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	outcomes := make(chan outcome, 2)
	send := func(failOverAfter time.Duration) {
		renewed, err := renew(ctx, callOptions{traffic: renewalTraffic, failOverAfter: failOverAfter})
		outcomes <- outcome{renewed, err}
	}
	server := c.preferred.Load()
	go send(0)
	backup := time.AfterFunc(max(ttl/5, 3*server.RoundTrip()), func() {
		c.leave(server)
		send(ttl / 5)
	})
	defer backup.Stop()
	first := <-outcomes
	return first.ttl, first.err
}
