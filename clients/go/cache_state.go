package kv

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"time"

	wire "sundial.example/kv/gen/kv"
)

// overdueAfter is the longest time between two responses for which a cache stays current (rule 13.6).
const overdueAfter = watchWait + 3*time.Second

// cacheState is the state that the feed of a cache shares with its readers. It changes by whole revisions.
type cacheState struct {
	// ctx ends with the cache, and has the reason as its cause.
	ctx      context.Context
	end      context.CancelCauseFunc
	maxBytes int
	// decodeError returns the reason why the codec rejects a value, or nil.
	decodeError func(Pair) error
	// hides selects pairs of the range that the cache leaves out.
	hides func(Pair) bool

	mu    sync.RWMutex
	pairs *cachedPairs
	// stateCount counts the loads and the revisions that have changed the pairs. It is 0 until the first load.
	stateCount uint64
	// isLoaded is true while the pairs are those of the cluster that the feed follows.
	isLoaded bool
	// target is the revision at which the cache is current. After a failure, it is unreachable until a server responds.
	target uint64
	lag    cacheLag
	// dueAt is when the next response becomes overdue, and resumedAt is when the latest overdue response was applied.
	dueAt, resumedAt time.Duration
	// advanced is closed and replaced when the revision increases.
	advanced chan struct{}
	backlogs map[*changeBacklog]struct{}
}

func newCacheState(maxBytes int, decodeError func(Pair) error) *cacheState {
	s := &cacheState{
		maxBytes:    maxBytes,
		decodeError: decodeError,
		hides:       func(Pair) bool { return false },
		pairs:       newCachedPairs(),
		advanced:    make(chan struct{}),
		backlogs:    map[*changeBacklog]struct{}{},
	}
	s.ctx, s.end = context.WithCancelCause(context.Background())
	return s
}

func (s *cacheState) err() error {
	// This check takes no lock, unlike context.Cause.
	if !isClosed(s.ctx.Done()) {
		return nil
	}
	return context.Cause(s.ctx)
}

func (s *cacheState) get(key string) *Pair {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.pairs.byKey[key]
}

func (s *cacheState) all() []*Pair {
	pairs, _ := s.countedState()
	return pairs
}

// countedState returns all pairs with their stateCount.
func (s *cacheState) countedState() (_ []*Pair, stateCount uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return slices.Collect(maps.Values(s.pairs.byKey)), s.stateCount
}

func (s *cacheState) count() (stateCount uint64, advanced <-chan struct{}) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.stateCount, s.advanced
}

func (s *cacheState) position() (revision uint64, advanced <-chan struct{}) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.pairs.revision, s.advanced
}

func (s *cacheState) isCurrent() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.pairs.revision >= s.target && !s.lag.isBehind && now() <= s.dueAt && s.err() == nil
}

func (s *cacheState) isBehind() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.lag.isBehind
}

func (s *cacheState) isFarBehind() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.lag.isWorthReloading(s.pairs.bytes)
}

func (s *cacheState) isStale() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.target == math.MaxUint64
}

func (s *cacheState) hasLoaded() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.isLoaded
}

// forgetCluster makes the next load replace the pairs, even if its revision is lower.
func (s *cacheState) forgetCluster() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.isLoaded = false
	s.target = math.MaxUint64
}

func (s *cacheState) markStale() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.target = math.MaxUint64
}

// subscribe starts a backlog with the current state, unless it is subscribed already.
func (s *cacheState) subscribe(backlog *changeBacklog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if _, isSubscribed := s.backlogs[backlog]; !isSubscribed {
		backlog.start(s.pairs)
		s.backlogs[backlog] = struct{}{}
	}
}

func (s *cacheState) unsubscribe(backlog *changeBacklog) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.backlogs, backlog)
}

// apply applies the response to a poll. Polls can overlap, so it skips the revisions that the cache already has.
// It returns the new values that the codec rejects.
func (s *cacheState) apply(answer *wire.KvWatchOk, storeRevision uint64, sentAt time.Duration) (invalid []invalidValue) {
	// Decoding comes before the lock, so that it delays no reader.
	decodeErrors := mapSlice(answer.Events, func(event wire.KvEvent) error {
		if kindOf(event) == KindDelete || s.hides(event.Pair) {
			return nil
		}
		return s.decodeError(event.Pair)
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.noteResponse(storeRevision, sentAt)
	var changes []cachedChange
	for index, event := range answer.Events {
		revision := event.Pair.ModRevision
		if revision <= s.pairs.revision {
			continue
		}
		err := decodeErrors[index]
		if err != nil {
			invalid = append(invalid, invalidValue{event.Pair, err})
		}
		if !s.hides(event.Pair) && (err == nil || s.validPair(event.Pair.Key) == nil) {
			changes = append(changes, s.pairs.apply(kindOf(event), event.Pair))
		}
		if index+1 < len(answer.Events) && answer.Events[index+1].Pair.ModRevision == revision {
			continue
		}
		if err := s.pairs.requireAtMost(s.maxBytes); err != nil {
			s.end(err)
			return invalid
		}
		s.stateCount++
		s.advance(revision, changes)
		changes = nil
	}
	if answer.Next > s.pairs.revision+1 {
		s.advance(answer.Next-1, nil)
	}
	s.lag.note(answer.Events, s.pairs.revision, storeRevision)
	return invalid
}

// validPair returns the cached pair that stays in place of an invalid value, or nil (rule 13.8). The caller must hold mu.
func (s *cacheState) validPair(key []byte) *Pair {
	if pair := s.pairs.byKey[string(key)]; pair != nil && s.decodeError(*pair) == nil {
		return pair
	}
	return nil
}

// noteResponse updates the target. The response to a poll from before a pause of the process does not show the store's
// current revision. The caller must hold mu.
func (s *cacheState) noteResponse(storeRevision uint64, sentAt time.Duration) {
	receivedAt := now()
	if receivedAt > s.dueAt {
		s.resumedAt = receivedAt
		s.target = math.MaxUint64
	}
	s.dueAt = receivedAt + overdueAfter
	if sentAt >= s.resumedAt {
		s.target = min(s.target, storeRevision)
	}
}

// replace switches to a new copy, unless the cache is already further. It returns the new values that the codec rejects.
func (s *cacheState) replace(loaded *cachedPairs) (invalid []invalidValue) {
	for _, pair := range loaded.byKey {
		if err := s.decodeError(*pair); err != nil {
			invalid = append(invalid, invalidValue{*pair, err})
		}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.target = loaded.revision
	s.lag = cacheLag{}
	s.dueAt = now() + overdueAfter
	if loaded.revision <= s.pairs.revision && s.isLoaded {
		return nil
	}
	s.isLoaded = true
	for _, value := range invalid {
		if valid := s.validPair(value.pair.Key); valid != nil {
			loaded.apply(KindPut, *valid)
		}
	}
	invalid = slices.DeleteFunc(invalid, func(value invalidValue) bool { return value.pair.ModRevision <= s.pairs.revision })
	var changes []cachedChange
	if len(s.backlogs) > 0 {
		changes = loaded.changesSince(s.pairs)
	}
	s.pairs = loaded
	s.stateCount++
	s.advance(loaded.revision, changes)
	return invalid
}

// advance announces a revision. The caller must hold mu.
func (s *cacheState) advance(revision uint64, changes []cachedChange) {
	s.pairs.revision = revision
	close(s.advanced)
	s.advanced = make(chan struct{})
	if len(changes) > 0 {
		for backlog := range s.backlogs {
			backlog.add(revision, changes)
		}
	}
}
