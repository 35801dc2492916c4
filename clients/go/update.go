package kv

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// eagerAttempts follow each other without a pause. More conflicts indicate a crowd of contenders.
	eagerAttempts = 32
	// The pause after a later conflict is at most this multiple of the attempt's duration.
	maxBackoffFactor = 16
	// maxUpdatePause limits every pause of an update.
	maxUpdatePause = 2 * time.Second
	// After a contended update, its client leaves the key to other clients for restFactor times as long as the update
	// has spent losing, and for at most maxRestFactor times the duration of a commit.
	restFactor    = 1.5
	maxRestFactor = 8
	// A streak's length starts at firstStreakCommits, and doubles with each pause that no other client uses.
	firstStreakCommits = 4
	maxStreakCommits   = 32
	// The pause lasts this many commits, because a loser needs one to learn the values and one to win.
	streakPauseFactor = 2
	// An update logs a warning when it has had this many conflicts and has taken this long.
	warningConflicts     = 10
	conflictWarningDelay = 10 * time.Second
)

// Update runs work, and commits its writes atomically unless something that it has read has changed. After a conflict,
// it runs work again until ctx ends, so work should have no other effects. If work fails, nothing is written. After
// ErrUncertain, work does not run again. Shutdown waits for a running update, so work must not call it.
func (c *Client) Update(ctx context.Context, work func(*Tx[[]byte]) error) error {
	return c.Namespace("").Update(ctx, work)
}

// Update is like Client.Update.
func (n *Namespace[T]) Update(ctx context.Context, work func(*Tx[T]) error) error {
	return n.client.update(ctx, func(attempt *updateAttempt) error {
		if err := work(&Tx[T]{n, attempt}); err != nil {
			return err
		}
		return attempt.finish(n.codec.keepMovedFields)
	})
}

func (c *Client) update(ctx context.Context, work func(*updateAttempt) error) error {
	ctx, end, err := c.beginSeries(ctx)
	if err != nil {
		return err
	}
	end = sync.OnceFunc(end)
	defer end()
	// Shutdown waits for work, but Close must not.
	stop := context.AfterFunc(c.open, end)
	defer stop()
	now := time.Now()
	u := updater{client: c, began: now, contestBegan: now}
	u.conflicts = conflictCounter{began: now, warning: &c.updates.conflictWarning}
	defer u.leaveQueue()
	for ctx.Err() == nil {
		if isDone, err := u.attempt(ctx, work); isDone || err != nil {
			u.noteFailure(ctx, err)
			return err
		}
	}
	// No call has shown the hook why the update ends.
	return c.hooks.reportWait(ctx, func() error { return contextError(ctx) })
}

// updater runs the attempts of one update, and decides when the next attempt starts (rule 16.2).
type updater struct {
	client *Client
	began  time.Time
	// known has the keys that the next attempt need not read.
	known     *snapshot
	turn      *updateTurn
	attempts  int
	conflicts conflictCounter
	// contestBegan is when the update began to compete with other clients, after this client's earlier updates and rest.
	contestBegan time.Time
	attemptBegan time.Time
	// hasMoved is true once a conflict has moved the update to another queue.
	hasMoved     bool
	wasDismissed bool
}

// attempt runs work once, and commits its writes. Unless the update is done, it returns when the next attempt should start.
func (u *updater) attempt(ctx context.Context, work func(*updateAttempt) error) (isDone bool, err error) {
	u.attempts++
	u.attemptBegan = time.Now()
	attempt := newUpdateAttempt(ctx, u.client, u.known)
	if u.turn != nil {
		u.turn.attempt.Store(attempt)
	}
	isComplete, err := attempt.run(work)
	if err != nil || isComplete && len(attempt.writes) == 0 {
		return true, err
	}
	u.known = nil
	contended := attempt.contendedKeys()
	if u.turn == nil && len(contended) > 0 {
		turn, isFree := u.client.updates.join(contended...)
		if !isFree {
			u.client.updates.noteReturn(turn.key, u.attemptBegan)
			return false, u.waitForFirstTurn(ctx, turn, contended, attempt)
		}
		u.turn = turn
	}
	if isComplete {
		if isApplied, err := u.commit(ctx, attempt); isApplied || err != nil {
			return true, err
		}
	}
	return false, u.prepareRetry(ctx, contended, attempt)
}

// waitForFirstTurn waits again if the client's other updates have meanwhile revealed that another key is the busier one.
func (u *updater) waitForFirstTurn(ctx context.Context, turn *updateTurn, contended []string, attempt *updateAttempt) error {
	if err := u.waitForTurn(ctx, turn, attempt); err != nil || u.turn == nil {
		return err
	}
	if key := u.client.updates.busiest(slices.Insert(contended, 0, turn.key)); key != turn.key {
		return u.moveTo(ctx, key, attempt)
	}
	return nil
}

// prepareRetry moves to the queue of a key that has caused the conflict, or stays (rule 16.7).
func (u *updater) prepareRetry(ctx context.Context, contended []string, attempt *updateAttempt) error {
	if u.turn != nil {
		queues := &u.client.updates
		candidates := attempt.changedKeys(contended, u.known)
		// A further move needs a longer queue. Otherwise, an update could alternate between two busy keys for ever.
		if u.hasMoved || len(candidates) == 0 || slices.Contains(candidates, u.turn.key) {
			candidates = slices.Insert(candidates, 0, u.turn.key)
		}
		if key := queues.busiest(candidates); key != u.turn.key || !queues.holds(u.turn) {
			u.hasMoved = u.hasMoved || key != u.turn.key
			return u.moveTo(ctx, key, attempt)
		}
	}
	u.backOff(ctx)
	return nil
}

func (u *updater) moveTo(ctx context.Context, key string, attempt *updateAttempt) error {
	u.leaveQueue()
	turn, _ := u.client.updates.join(key)
	return u.waitForTurn(ctx, turn, attempt)
}

func (u *updater) commit(ctx context.Context, attempt *updateAttempt) (isApplied bool, err error) {
	began := time.Now()
	if isApplied, u.known, err = attempt.commitWithRechecks(); err != nil {
		return false, err
	}
	if !isApplied {
		u.conflicts.add()
		return false, nil
	}
	duration := time.Since(began)
	waited := u.attemptBegan.Sub(u.contestBegan)
	rest := min(time.Duration(restFactor*float64(waited)), maxRestFactor*duration)
	if u.turn != nil && rest > duration {
		u.client.updates.startRest(u.turn.key, min(rest, maxUpdatePause))
		return true, nil
	}
	var previous streak
	if attempt.base != nil {
		previous = attempt.base.streak
	}
	u.known = &snapshot{u.known.revision, u.known.pairs, previous.next()}
	if u.known.streak.commitsLeft == 0 {
		sleep(ctx, min(streakPauseFactor*duration, maxUpdatePause))
	}
	return true, nil
}

// waitForTurn returns when the next attempt should start. If the update was dismissed, that attempt has no turn.
func (u *updater) waitForTurn(ctx context.Context, turn *updateTurn, attempt *updateAttempt) error {
	turn.wasDismissed.Store(u.wasDismissed)
	wait := func() error { return u.takeTurn(ctx, turn, attempt) }
	if turn.position == nil && u.client.updates.restLeft(turn.key) == 0 {
		return wait()
	}
	return u.client.hooks.reportWait(ctx, wait)
}

func (u *updater) takeTurn(ctx context.Context, turn *updateTurn, attempt *updateAttempt) error {
	joined := time.Now()
	err := u.await(ctx, turn.ready)
	if err != nil || u.isTooLate(ctx, turn) {
		u.client.updates.withdraw(turn)
		return u.await(ctx, nil)
	}
	if turn.position != nil {
		u.conflicts.began = u.conflicts.began.Add(time.Since(joined))
		u.contestBegan = time.Now()
		u.known = nil
	}
	if turn.began.IsZero() {
		u.wasDismissed = true
	} else {
		u.turn = turn
		u.known = attempt.newest(u.known, turn.inherited)
		u.rest(ctx)
	}
	return contextError(ctx)
}

// await waits until ready is closed. It fails if ctx ends or the client is closed first.
func (u *updater) await(ctx context.Context, ready <-chan struct{}) error {
	select {
	case <-ready:
		return contextError(ctx)
	case <-ctx.Done():
		return contextError(ctx)
	case <-u.client.open.Done():
		return ErrClosed
	}
}

// isTooLate reports whether the update would probably time out during its turn. In a long queue, that would happen to
// every update, and none would commit.
func (u *updater) isTooLate(ctx context.Context, turn *updateTurn) bool {
	deadline, ok := ctx.Deadline()
	return ok && time.Until(deadline) < min(2*turn.expected, deadline.Sub(u.began)/10)
}

// noteFailure dismisses the waiting updates after an outage, which would otherwise time out one after another.
func (u *updater) noteFailure(ctx context.Context, err error) {
	if u.turn == nil || !isOutage(err) || ctx.Err() != nil || errors.Is(err, context.DeadlineExceeded) {
		return
	}
	if time.Since(u.turn.began) >= u.client.config.Timeout/2 {
		u.client.updates.dismissWaiters(u.turn.key)
	}
}

func (u *updater) rest(ctx context.Context) {
	rest := u.client.updates.restLeft(u.turn.key)
	if rest <= 0 {
		return
	}
	// The rest must leave the update time to commit.
	if deadline, ok := ctx.Deadline(); ok {
		rest = min(rest, time.Until(deadline)/2)
	}
	sleep(ctx, rest)
	u.contestBegan = time.Now()
	u.known = nil
}

func (u *updater) backOff(ctx context.Context) {
	// Even in a crowd, every other attempt starts at once, because a pause makes the known keys outdated.
	if u.attempts <= eagerAttempts || u.known != nil && u.attempts%2 == 1 {
		return
	}
	longest := min(maxBackoffFactor*time.Since(u.attemptBegan), maxUpdatePause)
	sleep(ctx, rand.N(longest+1))
	u.known = nil
}

func (u *updater) leaveQueue() {
	if u.turn != nil {
		u.client.updates.finish(u.turn, u.known)
		u.turn = nil
	}
}

// streak counts commits that each build on the previous commit's result. Other clients always lose against a streak,
// so it ends with a pause.
type streak struct {
	length      int
	commitsLeft int
}

// next counts a commit. If s has ended, no other client has used its pause, so the next streak is longer.
func (s streak) next() streak {
	if s.commitsLeft > 0 {
		return streak{s.length, s.commitsLeft - 1}
	}
	length := min(max(2*s.length, firstStreakCommits), maxStreakCommits)
	return streak{length, length - 1}
}

// conflictCounter counts the conflicts of one update, and logs a warning if they do not end.
type conflictCounter struct {
	warning *rateLimitedWarning
	// began is moved forward by each wait for a turn.
	began     time.Time
	count     int
	hasWarned bool
}

func (c *conflictCounter) add() {
	c.count++
	if c.hasWarned || c.count < warningConflicts || time.Since(c.began) < conflictWarningDelay {
		return
	}
	c.hasWarned = true
	c.warning.log("an update keeps retrying; its keys change faster than its function runs. "+
		"Shorten the function, or let all writers of these keys take a lock", "conflicts", c.count)
}

// Tx is the argument of an update's function, and is valid until that function returns. Its reads see one revision of
// the store, and its own writes. Any error except ErrNotFound and ErrUndecodable prevents the commit, even if the
// function ignores it.
type Tx[T any] struct {
	namespace *Namespace[T]
	attempt   *updateAttempt
}

// Get reads a key. It returns the zero value and ErrNotFound if the key does not exist.
func (tx *Tx[T]) Get(key string) (value T, err error) {
	var pair *Pair
	err = tx.attempt.step(func() (err error) {
		pair, err = tx.attempt.get(tx.namespace.prefix.key(key))
		return err
	})
	if err != nil {
		return value, err
	}
	return tx.namespace.valueOf(key, pair)
}

// Range reads a whole key range in key order, without lock entries. The revisions of the update's own writes are 0.
func (tx *Tx[T]) Range(span Span) (items []Item[T], err error) {
	err = tx.attempt.step(func() error {
		pairs, err := tx.attempt.getRange(tx.namespace.prefix.span(span))
		items = mapSlice(pairs, tx.namespace.item)
		return err
	})
	return items, err
}

// Put sets a key when the update commits. The key keeps its expiry, unless the update has deleted it. If the update has
// read the key, it also keeps the stored fields that the codec does not know. Put returns ErrUndecodable if they have no
// place in the value, as in a list that the update has changed.
func (tx *Tx[T]) Put(key string, value T) error {
	key = tx.namespace.prefix.key(key)
	return tx.attempt.step(func() error {
		data, err := tx.namespace.Encode(value)
		if stored := tx.attempt.storedPair(key); stored != nil && err == nil {
			data, err = tx.namespace.codec.keepingFields(key, stored.Value, data)
		}
		if err != nil {
			return err
		}
		return tx.attempt.put(key, data)
	})
}

// Delete deletes a key when the update commits. If the same value is put under a new key, its unknown fields move there.
func (tx *Tx[T]) Delete(key string) error {
	return tx.attempt.step(func() error { return tx.attempt.delete(tx.namespace.prefix.key(key)) })
}
