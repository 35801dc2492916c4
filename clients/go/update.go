package kv

import (
	"context"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"
)

const (
	// The pause after a conflict is at most the attempt's duration doubled this often, and at most maxBackoff.
	maxBackoffDoublings = 4
	maxBackoff          = 2 * time.Second
	// streakCommits is how many commits may each build on the previous commit's result. Other clients always lose
	// against such a streak, so it ends with a pause. It ends sooner if a conflict has shown that they want the keys.
	streakCommits          = 32
	contendedStreakCommits = 4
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
	return n.client.update(ctx, func(attempt *updateAttempt) error { return work(&Tx[T]{n, attempt}) })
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
	// known has the keys that the next attempt need not read.
	var known *snapshot
	var turn *updateTurn
	conflicts := conflictCounter{began: time.Now()}
	defer func() {
		if turn != nil {
			turn.leave(known)
		}
	}()
	for attempts := 1; ctx.Err() == nil; attempts++ {
		began := time.Now()
		attempt := newUpdateAttempt(ctx, c, known)
		isComplete, err := attempt.run(work)
		if err != nil || isComplete && len(attempt.writes) == 0 {
			return err
		}
		var contended []string
		if turn == nil {
			contended = attempt.contendedKeys()
		}
		key, hasQueue := c.updates.find(contended)
		known = nil
		if isComplete && !hasQueue {
			var isApplied bool
			commitBegan := time.Now()
			if isApplied, known, err = attempt.commitWithRechecks(); err != nil {
				return err
			}
			if isApplied {
				if known = attempt.extendStreak(known, conflicts.count > 0); known.commitsLeft == 0 {
					sleep(ctx, min(time.Since(commitBegan), maxBackoff))
				}
				return nil
			}
			conflicts.add()
		}
		if len(contended) > 0 {
			if !hasQueue {
				key = attempt.changedKey(contended, known)
			}
			turn = c.updates.join(key)
			known = attempt.newest(known, turn.wait(ctx, c))
		} else if known == nil || attempts%2 == 0 {
			// Every other attempt starts at once, because a pause makes the known keys outdated.
			backoff := min(time.Since(began)<<min(attempts, maxBackoffDoublings), maxBackoff)
			sleep(ctx, rand.N(backoff+1))
			known = nil
		}
	}
	return contextError(ctx)
}

// extendStreak returns the result of the attempt's commit, with the number of commits that may still follow it.
func (a *updateAttempt) extendStreak(result *snapshot, isContended bool) *snapshot {
	commits := streakCommits
	if a.base != nil && a.base.commitsLeft > 0 {
		commits = a.base.commitsLeft
	} else if isContended {
		commits = contendedStreakCommits
	}
	return &snapshot{result.revision, result.pairs, commits - 1}
}

// conflictCounter counts the conflicts of one update, and logs a warning if they do not end.
type conflictCounter struct {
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
	slog.Warn("an update keeps retrying; its keys change faster than its function runs. "+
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

// Put sets a key when the update commits. The key keeps its expiry, unless the update has deleted it.
func (tx *Tx[T]) Put(key string, value T) error {
	return tx.attempt.step(func() error {
		data, err := tx.namespace.Encode(value)
		if err != nil {
			return err
		}
		return tx.attempt.put(tx.namespace.prefix.key(key), data)
	})
}

// Delete deletes a key when the update commits.
func (tx *Tx[T]) Delete(key string) error {
	return tx.attempt.step(func() error { return tx.attempt.delete(tx.namespace.prefix.key(key)) })
}
