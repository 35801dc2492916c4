package kv

import (
	"cmp"
	"container/list"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// updateQueues lets the updates of one client take turns on a contended key, because only one commit could succeed
// (rules 16.5 and 16.6). A queue can also rest, which gives other clients their turns.
type updateQueues struct {
	// maxTurn is how long one update can keep the others waiting without progress. A queue that advances has no limit.
	maxTurn                       time.Duration
	stallWarning, conflictWarning rateLimitedWarning

	// mu also guards all queues and their turns.
	mu       sync.Mutex
	byKey    map[string]*updateQueue
	restEnds map[string]time.Time
}

// updateQueue exists while an update holds its turn.
type updateQueue struct {
	holder  *updateTurn
	waiters list.List
	// stallTimer ends the holder's turn. It is nil until an update waits for that holder.
	stallTimer *time.Timer
	// progress is the latest time at which noteReturn has restarted the limit of a turn.
	progress time.Time
	// lastTurn is the duration of the latest turn that was used.
	lastTurn time.Duration
}

// updateTurn is an update's membership of a queue.
type updateTurn struct {
	key   string
	queue *updateQueue
	// position is nil if the queue was empty when the update joined it.
	position *list.Element
	// attempt is the latest run of the update's function that began in this turn.
	attempt atomic.Pointer[updateAttempt]
	// wasDismissed is true if the update was dismissed from an earlier wait.
	wasDismissed atomic.Bool
	// ready is closed when the update gets its turn or is dismissed. The fields below do not change after that.
	ready chan struct{}
	// began is zero if the update was dismissed.
	began time.Time
	// inherited has the keys as the previous holder knew them.
	inherited *snapshot
	// expected is how long the turn will probably take, or 0 if no other update is waiting for it.
	expected time.Duration
}

// join joins the longest of the keys' queues. If none is in use or resting, isFree is true, and the update holds the
// turn of the first key.
func (q *updateQueues) join(keys ...string) (_ *updateTurn, isFree bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	key := slices.MaxFunc(keys, q.compareLengths)
	isFree = q.lengthOf(key) == 0
	turn := &updateTurn{key: key, queue: q.byKey[key], ready: make(chan struct{})}
	if turn.queue == nil {
		turn.queue = &updateQueue{}
		q.byKey[key] = turn.queue
		q.grant(turn, nil)
	} else {
		turn.position = turn.queue.waiters.PushBack(turn)
		q.limitTurn(turn.queue)
	}
	return turn, isFree
}

// noteReturn restarts the turn's time limit if a function from before the turn has returned. The holder may be waiting
// behind such functions, for example in a database pool. Later ones do not count, because they could arrive for ever.
func (q *updateQueues) noteReturn(key string, runBegan time.Time) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if queue := q.byKey[key]; queue != nil && !runBegan.After(queue.holder.began) {
		queue.progress = time.Now()
	}
}

// busiest returns the first of the keys with the longest queue.
func (q *updateQueues) busiest(keys []string) string {
	q.mu.Lock()
	defer q.mu.Unlock()
	return slices.MaxFunc(keys, q.compareLengths)
}

func (q *updateQueues) compareLengths(first, second string) int {
	return cmp.Compare(q.lengthOf(first), q.lengthOf(second))
}

// lengthOf includes the holder. A rest without a queue counts as one update. The caller must hold mu.
func (q *updateQueues) lengthOf(key string) int {
	if queue := q.byKey[key]; queue != nil {
		return queue.waiters.Len() + 1
	}
	if time.Until(q.restEnds[key]) > 0 {
		return 1
	}
	return 0
}

func (q *updateQueues) holds(turn *updateTurn) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return turn.queue.holder == turn
}

// finish ends a turn that the update has used. The next update inherits the known keys.
func (q *updateQueues) finish(turn *updateTurn, known *snapshot) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if turn.queue.holder == turn {
		turn.queue.lastTurn = time.Since(turn.began)
		q.passOn(turn, known)
	}
}

// withdraw removes an update that is waiting, or has not used its turn.
func (q *updateQueues) withdraw(turn *updateTurn) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if turn.queue.holder == turn {
		q.passOn(turn, turn.inherited)
	} else if !isClosed(turn.ready) {
		turn.queue.waiters.Remove(turn.position)
	}
}

// dismissWaiters makes all updates that wait for a key start again.
func (q *updateQueues) dismissWaiters(key string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if queue := q.byKey[key]; queue != nil {
		queue.dismissWaiters()
	}
}

// displace passes on a turn that has lasted too long without progress, unless no update is waiting any more.
func (q *updateQueues) displace(turn *updateTurn) (isDisplaced bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if turn.queue.holder != turn {
		return false
	}
	turn.queue.stallTimer = nil
	if turn.queue.waiters.Len() == 0 {
		return false
	}
	if turn.queue.progress.After(turn.began) && time.Since(turn.queue.progress) < q.maxTurn {
		q.limitTurn(turn.queue)
		return false
	}
	// The waiters' functions may get stuck too, so they all run now. If the store is slow instead, their
	// reads would only add to its backlog.
	if attempt := turn.attempt.Load(); attempt != nil && attempt.isInApplication.Load() {
		turn.queue.dismissWaitersOnce()
	}
	q.passOn(turn, nil)
	return true
}

// passOn gives the holder's turn to the next update. The caller must hold mu, as for grant and limitTurn.
func (q *updateQueues) passOn(holder *updateTurn, known *snapshot) {
	queue := holder.queue
	queue.holder = nil
	if queue.stallTimer != nil {
		queue.stallTimer.Stop()
		queue.stallTimer = nil
	}
	if queue.waiters.Len() == 0 {
		delete(q.byKey, holder.key)
	} else {
		q.grant(queue.takeWaiter(), known)
	}
}

func (q *updateQueues) grant(turn *updateTurn, known *snapshot) {
	turn.queue.holder = turn
	turn.began = time.Now()
	turn.inherited = known
	if turn.queue.waiters.Len() > 0 {
		turn.expected = turn.queue.lastTurn
		q.limitTurn(turn.queue)
	}
	close(turn.ready)
}

func (q *updateQueues) limitTurn(queue *updateQueue) {
	if queue.stallTimer != nil {
		return
	}
	holder := queue.holder
	idle := min(time.Since(holder.began), time.Since(queue.progress))
	queue.stallTimer = time.AfterFunc(q.maxTurn-idle, func() {
		if q.displace(holder) {
			q.stallWarning.log("an update has kept other updates of its key waiting for the client's timeout, so the next " +
				"update starts; its function may be stuck, or wait for another update of that key, or no server responds")
		}
	})
}

func (q *updateQueue) dismissWaiters() {
	for q.waiters.Len() > 0 {
		close(q.takeWaiter().ready)
	}
}

// dismissWaitersOnce keeps the updates that were dismissed before, because their extra runs may have caused the delay.
func (q *updateQueue) dismissWaitersOnce() {
	for range q.waiters.Len() {
		if first := q.waiters.Front(); first.Value.(*updateTurn).wasDismissed.Load() {
			q.waiters.MoveToBack(first)
		} else {
			close(q.takeWaiter().ready)
		}
	}
}

func (q *updateQueue) takeWaiter() *updateTurn {
	return q.waiters.Remove(q.waiters.Front()).(*updateTurn)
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

// changedKeys returns those of keys that have changed since the attempt read them, as far as the failed commit has shown.
func (a *updateAttempt) changedKeys(keys []string, latest *snapshot) (changed []string) {
	for _, key := range keys {
		if latest != nil && modRevisionOf(latest.pairs[key]) != modRevisionOf(a.reads[key]) {
			changed = append(changed, key)
		}
	}
	return changed
}

// newest chooses the snapshot for the next attempt. A snapshot that is older than this attempt could lack writes that
// had completed before the update began.
func (a *updateAttempt) newest(own, inherited *snapshot) *snapshot {
	if inherited != nil && inherited.revision >= cmp.Or(own, a.base).revision {
		return inherited
	}
	return own
}
