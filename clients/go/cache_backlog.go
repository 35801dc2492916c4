package kv

import (
	"bytes"
	"slices"
	"sync"
)

const (
	// maxBacklogBytes is the size beyond which a backlog merges further revisions into its last batch.
	maxBacklogBytes = 1 << 20
	// changeOverheadBytes estimates the memory of a change without its key and value.
	changeOverheadBytes = 512
)

// changeBacklog holds the changes that one consumer of a cache has not taken yet.
type changeBacklog struct {
	ready wakeup

	mu sync.Mutex
	// state is the first batch, until it has been taken.
	state   *Batch
	batches []*pendingBatch
	bytes   int
}

type pendingBatch struct {
	revision uint64
	byKey    map[string]*cachedChange
	// bytes also counts the changes that later changes have replaced.
	bytes int
}

// start discards all batches, and makes a state the first batch.
func (b *changeBacklog) start(pairs *cachedPairs) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.state = &Batch{Kind: KindState, Revision: pairs.revision}
	for _, pair := range pairs.byKey {
		b.state.Changes = append(b.state.Changes, Change{Pair: *pair, Kind: KindPut})
	}
	b.batches = nil
	b.bytes = 0
}

func (b *changeBacklog) add(revision uint64, changes []cachedChange) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.bytes < maxBacklogBytes {
		b.batches = append(b.batches, &pendingBatch{byKey: map[string]*cachedChange{}})
	}
	last := b.batches[len(b.batches)-1]
	last.revision = revision
	for _, change := range changes {
		last.merge(change)
		// The cap prevents an overflow if the consumer never returns.
		size := min(sizeOf(change.Pair)+changeOverheadBytes, maxBacklogBytes-last.bytes)
		last.bytes += size
		b.bytes += size
	}
	b.ready.signal()
}

// merge keeps the net change of a key. A key that was created and deleted again leaves nothing.
func (p *pendingBatch) merge(change cachedChange) {
	key := string(change.Key)
	if earlier := p.byKey[key]; earlier != nil {
		change.existed = earlier.existed
	}
	if change.Kind == KindDelete && !change.existed {
		delete(p.byKey, key)
	} else {
		p.byKey[key] = &change
	}
}

// take removes the oldest batch, and returns its changes in key order.
func (b *changeBacklog) take() (_ Batch, ok bool) {
	batch := b.pop()
	if batch == nil {
		return Batch{}, false
	}
	slices.SortFunc(batch.Changes, func(a, b Change) int { return bytes.Compare(a.Key, b.Key) })
	return *batch, true
}

func (b *changeBacklog) pop() *Batch {
	b.mu.Lock()
	defer b.mu.Unlock()
	if state := b.state; state != nil || len(b.batches) == 0 {
		b.state = nil
		return state
	}
	oldest := b.batches[0]
	b.batches = slices.Delete(b.batches, 0, 1)
	b.bytes -= oldest.bytes
	batch := &Batch{Kind: KindChanges, Revision: oldest.revision}
	for _, change := range oldest.byKey {
		batch.Changes = append(batch.Changes, change.Change)
	}
	return batch
}
