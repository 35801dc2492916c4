package kv

import (
	"context"
	"slices"
	"time"

	wire "sundial.example/kv/gen/kv"
)

const inquiryInterval = 50 * time.Millisecond

// inquire asks the other servers about a silent server until ctx is done (rule 2.5). It calls onLost if the cluster
// continues without that server. id is the silent server's id in the cluster.
func (c *Client) inquire(ctx context.Context, silent *server, id uint32, onLost func()) {
	for _, other := range c.servers() {
		if other == silent {
			continue
		}
		go func() {
			if c.reportsLoss(ctx, other.ordinary, id) {
				onLost()
			}
		}()
	}
}

// reportsLoss polls one server. It returns false if that server fails, or when ctx is done.
func (c *Client) reportsLoss(ctx context.Context, other *link, id uint32) bool {
	conn, err := c.connect(ctx, other, nil)
	if err != nil {
		return false
	}
	for ctx.Err() == nil {
		status, err := c.status(conn, defaultTimeout)
		if err != nil {
			return false
		}
		if continuesWithout(status, id) {
			return true
		}
		sleep(ctx, inquiryInterval)
	}
	return false
}

func continuesWithout(status wire.KvServerStatus, id uint32) bool {
	isUnreachable := slices.ContainsFunc(status.Members, func(member wire.KvMember) bool {
		return member.Server == id && !member.Reachable
	})
	return isUnreachable && status.Leader != 0 && status.Leader != id
}
