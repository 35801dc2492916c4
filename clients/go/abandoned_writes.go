package kv

import (
	"container/list"
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// anyKey stands for the keys of a range deletion. No real key is empty.
const anyKey = ""

// After these responses, a sequence is used up: by the request, by the write itself, or together with its session.
var barred = []wire.KvStatus{wire.KV_OK, wire.KV_INVALID, wire.KV_SEQUENCE_OLD, wire.KV_SESSION_EXPIRED}

// abandonedWrites remembers the writes that were sent and then given up, because a copy of them may still arrive (rule
// 10.1). Such a write is barred once the servers have recorded its sequence number, or a higher one, for another write.
type abandonedWrites struct {
	// count is the length of bySession. An ordinary write reads only this.
	count     atomic.Int64
	mu        sync.Mutex
	bySession map[wire.KvSession]*abandoned
	byKey     map[string]map[wire.KvSession]bool
	// byAge has the session ids, with the one that was abandoned last at the back.
	byAge list.List
}

// abandoned describes the abandoned writes of one session.
type abandoned struct {
	// session has the sequence of the latest one. Barring it bars the others too.
	session session
	keys    []string
	age     *list.Element
	// barring is closed when the request in flight that bars them has ended. It is nil without such a request.
	barring chan struct{}
}

// writtenKeys returns the keys that a write with these arguments may change. It leaves out the entries of locks.
func writtenKeys(args any, options callOptions) (keys []string) {
	if options.traffic == renewalTraffic {
		return nil
	}
	switch args := args.(type) {
	case *wire.KvPutArgs:
		return []string{string(args.Key)}
	case *wire.KvDeleteArgs:
		return []string{string(args.Key)}
	case *wire.KvTxnArgs:
		for _, branch := range args.Branches {
			for _, op := range branch.Ops {
				if op.Kind == wire.KV_OP_DELETE_SPAN {
					return []string{anyKey}
				} else if op.Kind != wire.KV_OP_GET && op.Kind != wire.KV_OP_RANGE {
					keys = append(keys, string(op.Key))
				}
			}
		}
	}
	return keys
}

func (w *abandonedWrites) add(s session, keys []string) {
	if len(keys) == 0 {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetOld()
	if w.bySession == nil {
		w.bySession, w.byKey = map[wire.KvSession]*abandoned{}, map[string]map[wire.KvSession]bool{}
	}
	latest := &abandoned{session: s, age: w.byAge.PushBack(s.id)}
	if earlier := w.bySession[s.id]; earlier != nil {
		latest.keys = earlier.keys
		w.byAge.Remove(earlier.age)
	}
	for _, key := range keys {
		if w.byKey[key] == nil {
			w.byKey[key] = map[wire.KvSession]bool{}
		}
		if !w.byKey[key][s.id] {
			w.byKey[key][s.id] = true
			latest.keys = append(latest.keys, key)
		}
	}
	w.bySession[s.id] = latest
	w.count.Store(int64(len(w.bySession)))
}

// noteBarred forgets the session's writes up to its sequence, which can no longer be applied.
func (w *abandonedWrites) noteBarred(s session) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if a := w.bySession[s.id]; a != nil && a.session.sequence <= s.sequence {
		w.forget(a)
	}
}

func (w *abandonedWrites) forget(a *abandoned) {
	for _, key := range a.keys {
		if delete(w.byKey[key], a.session.id); len(w.byKey[key]) == 0 {
			delete(w.byKey, key)
		}
	}
	w.byAge.Remove(a.age)
	delete(w.bySession, a.session.id)
	w.count.Store(int64(len(w.bySession)))
}

func (w *abandonedWrites) forgetOld() {
	for w.byAge.Len() > 0 {
		oldest := w.bySession[w.byAge.Front().Value.(wire.KvSession)]
		if time.Since(oldest.session.used) < sessionLife {
			return
		}
		w.forget(oldest)
	}
}

// sessionsOf returns the sessions with an abandoned write of one of the keys.
func (w *abandonedWrites) sessionsOf(keys []string) map[wire.KvSession]bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.forgetOld()
	ids := map[wire.KvSession]bool{}
	if slices.Contains(keys, anyKey) {
		for id := range w.bySession {
			ids[id] = true
		}
	} else if len(keys) > 0 {
		for _, key := range append(keys, anyKey) {
			maps.Copy(ids, w.byKey[key])
		}
	}
	return ids
}

// barAbandoned bars the abandoned writes of the keys. It leaves out those of the session own, because the caller's
// write bars them with its higher sequence number.
func (c *Client) barAbandoned(ctx context.Context, keys []string, own wire.KvSession) error {
	ids := c.abandoned.sessionsOf(keys)
	delete(ids, own)
	if len(ids) == 0 {
		return nil
	}
	timeout := time.After(time.Until(c.deadlineOf(ctx, 0)))
	// The requests outlive a caller that cancels, so that the next write does not have to start them again.
	deadline, _ := sharedDeadline(ctx)
	detached := &operation{Context: context.WithoutCancel(ctx), deadline: deadline}
	failures := make(chan error, len(ids))
	for id := range ids {
		go func() { failures <- c.barSession(detached, id) }()
	}
	for range ids {
		select {
		case err := <-failures:
			if err != nil {
				return withContextError(ctx, err)
			}
		case <-ctx.Done():
			if ctx.Err() == context.Canceled {
				return contextError(ctx)
			}
			return withContextError(ctx, errNotBarred)
		case <-timeout:
			return withContextError(ctx, errNotBarred)
		}
	}
	return nil
}

var errNotBarred = fmt.Errorf(
	"%w: the request was not sent, because no server has confirmed in time that an earlier, uncertain write has ended",
	ErrUnavailable,
)

func (c *Client) barSession(ctx context.Context, id wire.KvSession) error {
	w := &c.abandoned
	for {
		w.mu.Lock()
		a := w.bySession[id]
		if a == nil {
			w.mu.Unlock()
			return nil
		}
		running := a.barring
		if running == nil {
			a.barring = make(chan struct{})
		}
		w.mu.Unlock()
		if running != nil {
			// Another caller's request may have a shorter timeout, so its failure is not final.
			<-running
			continue
		}
		err := c.useUp(ctx, a.session)
		w.mu.Lock()
		close(a.barring)
		a.barring = nil
		w.mu.Unlock()
		return err
	}
}

// useUp sends an empty transaction, which needs no permission, with the sequence number of an abandoned write.
func (c *Client) useUp(ctx context.Context, s session) error {
	args := wire.KvTxnArgs{Session: s.id, Sequence: s.sequence, Branches: []wire.KvBranch{{}}}
	res, err := call(ctx, c, procTxn, args, callOptions{traffic: renewalTraffic, failOverAfter: releaseOptions.failOverAfter})
	if a := answerOf(&res); a.cluster == 0 || !slices.Contains(barred, a.status) {
		return err
	}
	c.abandoned.noteBarred(s)
	// The session of a first write was kept out of the pool, but now it is open.
	if s.sequence == 1 {
		c.giveBackSession(s)
	}
	return nil
}
