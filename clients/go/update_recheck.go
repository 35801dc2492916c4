package kv

import (
	"cmp"
	"maps"
)

// After maxRechecks repetitions, a failed commit counts as a conflict, so that the update pauses and eventually warns.
const maxRechecks = 8

// commitWithRechecks repeats a commit that failed because of changes that the update's function cannot see, such as
// lock entries (rule 16.2).
func (a *updateAttempt) commitWithRechecks() (isApplied bool, latest *snapshot, err error) {
	var revision uint64
	if a.base != nil {
		revision = a.base.revision
	}
	for rechecks := 0; ; rechecks++ {
		isApplied, latest, err = a.commit(revision)
		if isApplied || err != nil || rechecks == maxRechecks || !a.mayBeRangeConflict(latest) {
			return isApplied, latest, err
		}
		if revision, err = a.confirmRanges(); revision == 0 {
			return false, latest, err
		}
	}
}

func (a *updateAttempt) mayBeRangeConflict(latest *snapshot) bool {
	isSame := func(before, after *Pair) bool { return modRevisionOf(before) == modRevisionOf(after) }
	return len(a.ranges) > 0 && (latest == nil || maps.EqualFunc(a.reads, latest.pairs, isSame))
}

// confirmRanges returns the latest revision if the ranges have the same contents there, and otherwise 0.
func (a *updateAttempt) confirmRanges() (revision uint64, _ error) {
	for _, read := range a.ranges {
		modRevisions := map[string]uint64{}
		for page, err := range a.client.entryPages(a.ctx, entriesArgs(read.Span, 0, []ReadOption{AtRevision(revision), WithLocks()})) {
			if isRevisionUnreadable(err) {
				return 0, nil
			} else if err != nil {
				return 0, err
			}
			for _, entry := range entriesOf(page) {
				if !entry.IsLock {
					modRevisions[string(entry.Key)] = entry.ModRevision
				}
			}
			revision = cmp.Or(revision, page.Revision)
		}
		if !maps.Equal(modRevisions, read.modRevisions) {
			return 0, nil
		}
	}
	return revision, nil
}
