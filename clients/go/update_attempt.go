package kv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	wire "sundial.example/kv/gen/kv"
)

var errTxEnded = fmt.Errorf("%w: the update's function has returned; finish all work that uses the Tx first", ErrInvalid)

var errTxInUse = fmt.Errorf("%w: the update's function returned during a read; finish all work that uses the Tx first", ErrInvalid)

// rangeRead is a range that an attempt has read.
type rangeRead struct {
	Span
	// modRevisions has the keys of the range, without lock entries.
	modRevisions map[string]uint64
	// pairs has the same keys.
	pairs map[string]*Pair
}

// snapshot is the state of some keys at one revision. A missing key is nil. A snapshot is never modified.
type snapshot struct {
	revision uint64
	pairs    map[string]*Pair
	// streak is zero unless the snapshot is the result of a successful commit.
	streak streak
}

// updateAttempt records the reads and writes of one run of an update's function.
type updateAttempt struct {
	ctx    context.Context
	client *Client
	// isInApplication is true while the function is running, and waits for none of its reads.
	isInApplication atomic.Bool

	mu sync.Mutex
	// base has the revision of all reads. It is nil until the first read selects that revision.
	base *snapshot
	// A missing or deleted key is nil.
	reads, writes map[string]*Pair
	ranges        []rangeRead
	// deleted has the keys that were deleted at any point. They lose their leases, even if they were then put again.
	deleted map[string]bool
	// deletedValues has the last value of each key that was read and deleted.
	deletedValues map[string][]byte
	// err is the first failure, which all later steps return.
	err error
}

func newUpdateAttempt(ctx context.Context, c *Client, base *snapshot) *updateAttempt {
	return &updateAttempt{
		ctx: ctx, client: c, base: base,
		reads: map[string]*Pair{}, writes: map[string]*Pair{}, deleted: map[string]bool{},
		deletedValues: map[string][]byte{},
	}
}

// run returns false without an error if the attempt must be repeated at a newer revision.
func (a *updateAttempt) run(work func(*updateAttempt) error) (isComplete bool, _ error) {
	a.isInApplication.Store(true)
	defer a.isInApplication.Store(false)
	err := work(a)
	if !a.mu.TryLock() {
		// Another goroutine is still in a step.
		err = cmp.Or(err, errTxInUse)
		a.mu.Lock()
	}
	defer a.mu.Unlock()
	failure := a.err
	a.err = errTxEnded
	if isRevisionUnreadable(failure) {
		return false, nil
	}
	if failure != nil && !errors.Is(err, failure) {
		return false, errors.Join(failure, err)
	}
	return true, err
}

// step runs one read or write at a time, unless an earlier step has failed.
func (a *updateAttempt) step(do func() error) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.err == nil {
		a.err = do()
	}
	return a.err
}

// finish runs a last step after the function has returned, unless run is about to report a failure.
func (a *updateAttempt) finish(do func(*updateAttempt) error) error {
	if !a.mu.TryLock() {
		return errTxInUse
	}
	defer a.mu.Unlock()
	if a.err != nil {
		return nil
	}
	return do(a)
}

func (a *updateAttempt) get(key string) (pair *Pair, err error) {
	if written, ok := a.writes[key]; ok {
		return written, nil
	}
	pair, isKnown := a.reads[key]
	if !isKnown && a.base != nil {
		pair, isKnown = a.base.pairs[key]
	}
	if !isKnown {
		err = a.read(func(at ReadOption) (revision uint64, err error) {
			pair, revision, err = a.client.readPair(a.ctx, key, at)
			return revision, err
		})
	}
	if err == nil {
		a.reads[key] = pair
	}
	return pair, err
}

func (a *updateAttempt) getRange(span Span) ([]Pair, error) {
	pairs := map[string]*Pair{}
	modRevisions := map[string]uint64{}
	err := a.read(func(at ReadOption) (revision uint64, _ error) {
		for page, err := range a.client.entryPages(a.ctx, entriesArgs(span, wire.KV_WITH_VALUES, []ReadOption{at, WithLocks()})) {
			if err != nil {
				return 0, err
			}
			for _, entry := range entriesOf(page) {
				if !entry.IsLock {
					pairs[string(entry.Key)] = &entry.Pair
					modRevisions[string(entry.Key)] = entry.ModRevision
				}
			}
			revision = page.Revision
		}
		return revision, nil
	})
	if err != nil {
		return nil, err
	}
	a.ranges = append(a.ranges, rangeRead{span, modRevisions, maps.Clone(pairs)})
	for key, written := range a.writes {
		if span.contains(key) {
			pairs[key] = written
		}
	}
	return sortedPairs(slices.Collect(maps.Values(pairs))), nil
}

// read makes a request at the attempt's revision.
func (a *updateAttempt) read(request func(ReadOption) (revision uint64, _ error)) error {
	a.isInApplication.Store(false)
	defer a.isInApplication.Store(true)
	if a.base == nil {
		revision, err := request(AtRevision(0))
		if err == nil {
			a.base = &snapshot{revision: revision}
		}
		return err
	}
	// At revision 0 the store is empty. It cannot be read, because 0 in a request means the latest revision.
	if a.base.revision == 0 {
		return nil
	}
	_, err := request(AtRevision(a.base.revision))
	return err
}

// storedPair returns the stored pair of a key, or nil if the attempt has not read one.
func (a *updateAttempt) storedPair(key string) *Pair {
	pair := a.reads[key]
	for _, read := range a.ranges {
		pair = cmp.Or(pair, read.pairs[key])
	}
	return pair
}

func (a *updateAttempt) put(key string, value []byte) error {
	a.writes[key] = &Pair{Key: []byte(key), Value: slices.Clone(value)}
	delete(a.deletedValues, key)
	return checkPair(key, value)
}

func (a *updateAttempt) delete(key string) error {
	if stored := a.storedPair(key); stored != nil && a.deletedValues[key] == nil {
		a.deletedValues[key] = cmp.Or(a.writes[key], stored).Value
	}
	a.writes[key] = nil
	a.deleted[key] = true
	return checkPair(key, nil)
}
