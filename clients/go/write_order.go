package kv

import (
	"container/list"
	"context"
	"sync"
	"time"
)

// writeOrder lets one put or delete of each key run at a time, in the order of the calls (rule 10.2). A write is sent
// only after the earlier one has ended, so the order does not depend on the connections or servers that they use.
type writeOrder struct {
	mu sync.Mutex
	// backlogs has each key with a running write. Its backlog is nil until a second write arrives.
	backlogs map[string]*keyBacklog
}

// keyBacklog has the writes that wait for one key.
type keyBacklog struct {
	// turns has a channel for each write, which is closed when its turn comes.
	turns list.List
	// durations are those of the latest two writes from the backlog, or 0. Only the write that has the turn uses them.
	durations [2]time.Duration
}

// join returns nil if the write can run at once.
func (o *writeOrder) join(key string) (*keyBacklog, *list.Element) {
	o.mu.Lock()
	defer o.mu.Unlock()
	backlog, isBusy := o.backlogs[key]
	if !isBusy {
		o.backlogs[key] = nil
		return nil, nil
	}
	if backlog == nil {
		backlog = &keyBacklog{}
		o.backlogs[key] = backlog
	}
	return backlog, backlog.turns.PushBack(make(chan struct{}))
}

// leave ends a write that has joined, whether it has had its turn or not.
func (o *writeOrder) leave(key string, waiter *list.Element) {
	o.mu.Lock()
	defer o.mu.Unlock()
	backlog := o.backlogs[key]
	switch {
	case waiter != nil && !isClosed(waiter.Value.(chan struct{})):
		backlog.turns.Remove(waiter)
	case backlog == nil || backlog.turns.Len() == 0:
		delete(o.backlogs, key)
	default:
		close(backlog.turns.Remove(backlog.turns.Front()).(chan struct{}))
	}
}

// beginKeyWrite is like beginCall, but first waits for the client's earlier puts and deletes of key.
func (c *Client) beginKeyWrite(ctx context.Context, key, firstCall string) (_ context.Context, end func(), _ error) {
	if ctx.Value(operationKey{}) != nil {
		return ctx, func() {}, nil
	}
	admitted, finish, err := c.beginUnqueued(ctx)
	if err != nil {
		return nil, nil, err
	}
	backlog, waiter := c.order.join(key)
	leave := func() {
		c.order.leave(key, waiter)
		finish()
	}
	if waiter == nil {
		return c.takeCallSlot(admitted, firstCall, leave)
	}
	if err = c.hooks.reportWait(admitted, func() error { return c.awaitTurn(admitted, backlog, waiter) }); err != nil {
		leave()
		return nil, nil, err
	}
	began := time.Now()
	return c.takeCallSlot(admitted, firstCall, func() {
		backlog.durations = [2]time.Duration{backlog.durations[1], time.Since(began)}
		leave()
	})
}

// awaitTurn fails unless the write has ample time left. Under overload, each write gets its turn just before its
// deadline, and would become uncertain. The shorter of two durations counts, because an outage delays only one write.
func (c *Client) awaitTurn(ctx context.Context, backlog *keyBacklog, waiter *list.Element) error {
	if err := c.awaitGrant(ctx, waiter.Value.(chan struct{})); err != nil {
		return err
	}
	if time.Until(c.deadlineOf(ctx, 0)) < min(backlog.durations[0], backlog.durations[1])*3/2 {
		return errQueueTimeout
	}
	return nil
}
