package kv

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"sync"
	"time"
)

// updateQueues lets the updates of one client take turns on a contended key, because only one commit could succeed.
// A queue can also rest, which gives other clients their turns.
type updateQueues struct {
	mu       sync.Mutex
	byKey    map[string]*updateQueue
	restEnds map[string]time.Time
}

type updateQueue struct {
	// token passes the turn to the next update, with the keys as the previous update knew them.
	token   chan *snapshot
	members int // guarded by updateQueues.mu
}

// updateTurn is an update's membership of a queue.
type updateTurn struct {
	queues   *updateQueues
	queue    *updateQueue
	key      string
	hasToken bool
	// isBehindOthers is whether the queue had members when the update joined it.
	isBehindOthers bool
}

// find returns the first of the keys whose queue has members or is resting.
func (q *updateQueues) find(keys []string) (_ string, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, key := range keys {
		if q.byKey[key] != nil || time.Until(q.restEnds[key]) > 0 {
			return key, true
		}
	}
	return "", false
}

func (q *updateQueues) join(key string) *updateTurn {
	q.mu.Lock()
	defer q.mu.Unlock()
	queue := q.byKey[key]
	if queue == nil {
		queue = &updateQueue{token: make(chan *snapshot, 1)}
		queue.token <- nil
		q.byKey[key] = queue
	}
	queue.members++
	return &updateTurn{queues: q, queue: queue, key: key, isBehindOthers: queue.members > 1}
}

func (q *updateQueues) startRest(key string, duration time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if q.restEnds == nil {
		q.restEnds = map[string]time.Time{}
	}
	maps.DeleteFunc(q.restEnds, func(_ string, end time.Time) bool { return !end.After(now) })
	q.restEnds[key] = now.Add(duration)
}

func (q *updateQueues) restLeft(key string) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	return max(time.Until(q.restEnds[key]), 0)
}

// wait waits for the earlier updates. The wait is limited, so that a function that hangs does not block other updates.
func (t *updateTurn) wait(ctx context.Context, c *Client) (inherited *snapshot) {
	select {
	case inherited = <-t.queue.token:
		t.hasToken = true
	case <-time.After(c.config.Timeout):
	case <-ctx.Done():
	case <-c.accepting.Done():
	}
	return inherited
}

func (t *updateTurn) leave(known *snapshot) {
	if t.hasToken {
		t.queue.token <- known
	}
	t.queues.mu.Lock()
	defer t.queues.mu.Unlock()
	if t.queue.members--; t.queue.members == 0 {
		delete(t.queues.byKey, t.key)
	}
}

// contendedKeys returns the keys, and the starts of the ranges, that the attempt has both read and written.
func (a *updateAttempt) contendedKeys() (keys []string) {
	written := slices.Sorted(maps.Keys(a.writes))
	for _, span := range a.ranges {
		if slices.ContainsFunc(written, span.contains) {
			keys = append(keys, span.Start)
		}
	}
	for _, key := range written {
		if _, wasRead := a.reads[key]; wasRead {
			keys = append(keys, key)
		}
	}
	return keys
}

// changedKey returns the key that caused the conflict if it is among keys, and otherwise the first of them.
func (a *updateAttempt) changedKey(keys []string, latest *snapshot) string {
	for _, key := range keys {
		if latest != nil && modRevisionOf(latest.pairs[key]) != modRevisionOf(a.reads[key]) {
			return key
		}
	}
	return keys[0]
}

// newest chooses the snapshot for the next attempt. A snapshot that is older than this attempt could lack writes that
// had completed before the update began.
func (a *updateAttempt) newest(own, inherited *snapshot) *snapshot {
	if inherited != nil && inherited.revision >= cmp.Or(own, a.base).revision {
		return inherited
	}
	return own
}
