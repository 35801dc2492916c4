package kv

import (
	"errors"
	"maps"
	"slices"

	wire "sundial.example/kv/gen/kv"
)

// commit applies the writes, unless something that was read has changed. If possible, it also returns the latest state
// of the keys that were read, which saves the next attempt a round trip.
func (a *updateAttempt) commit(rangesRevision uint64) (isApplied bool, latest *snapshot, _ error) {
	keys := slices.Sorted(maps.Keys(a.reads))
	branches := []Branch{a.guardedWrites(rangesRevision)}
	if len(keys) > 0 && len(keys)+len(a.writes) <= wire.KV_OPS_MAX {
		branches = append(branches, Do(mapSlice(keys, Get)...))
	}
	done, err := a.send(branches)
	if errors.Is(err, ErrTooLarge) && len(branches) > 1 {
		done, err = a.send(branches[:1])
	}
	switch {
	case errors.Is(err, ErrConflict), errors.Is(err, ErrCompacted) && !errors.Is(err, ErrUncertain):
		return false, nil, nil
	case err != nil:
		return false, nil, err
	case done.Branch == 0:
		return true, a.afterWrites(done.Revision), nil
	}
	latest = &snapshot{revision: done.Revision, pairs: map[string]*Pair{}}
	for index, key := range keys {
		latest.pairs[key] = nil
		if pairs := done.Results[index].Pairs; len(pairs) > 0 {
			latest.pairs[key] = &pairs[0]
		}
	}
	return false, latest, nil
}

func (a *updateAttempt) guardedWrites(rangesRevision uint64) (branch Branch) {
	for key, pair := range a.reads {
		branch.Checks = append(branch.Checks, HasRevision(key, modRevisionOf(pair)))
	}
	for _, read := range a.ranges {
		branch.Checks = append(branch.Checks, UnchangedSince(read.Span, rangesRevision))
	}
	for _, key := range slices.Sorted(maps.Keys(a.writes)) {
		switch pair := a.writes[key]; {
		case pair == nil:
			branch.Ops = append(branch.Ops, Delete(key))
		case a.deleted[key]:
			branch.Ops = append(branch.Ops, Put(key, pair.Value))
		default:
			branch.Ops = append(branch.Ops, PutKeepingExpiry(key, pair.Value))
		}
	}
	return branch
}

func (a *updateAttempt) afterWrites(revision uint64) *snapshot {
	pairs := maps.Clone(a.reads)
	for key, pair := range a.writes {
		if pair != nil {
			pair = &Pair{Key: pair.Key, Value: pair.Value, ModRevision: revision}
		}
		pairs[key] = pair
	}
	return &snapshot{revision: revision, pairs: pairs}
}

func modRevisionOf(pair *Pair) uint64 {
	if pair == nil {
		return 0
	}
	return pair.ModRevision
}

// send is like Client.Txn, but a put that keeps a lease also creates a missing key.
func (a *updateAttempt) send(branches []Branch) (Done, error) {
	defer a.client.writes.end(a.client.writes.begin())
	return a.client.txn(a.ctx, branches)
}
