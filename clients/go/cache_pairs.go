package kv

import (
	"bytes"
	"fmt"
	"slices"
)

// cachedPairs is a copy of a key range at one revision. A stored pair is replaced, but never modified.
type cachedPairs struct {
	revision uint64
	byKey    map[string]*Pair
	bytes    int
}

type cachedChange struct {
	Change
	// existed is true if the key was in the cache before the change.
	existed bool
}

func newCachedPairs() *cachedPairs { return &cachedPairs{byKey: map[string]*Pair{}} }

func (p *cachedPairs) apply(kind Kind, pair Pair) cachedChange {
	key := string(pair.Key)
	old := p.byKey[key]
	if old != nil {
		p.bytes -= sizeOf(*old)
	}
	if kind == KindDelete {
		delete(p.byKey, key)
	} else {
		p.byKey[key] = &pair
		p.bytes += sizeOf(pair)
	}
	return cachedChange{Change{Pair: pair, Kind: kind}, old != nil}
}

func (p *cachedPairs) requireAtMost(maxBytes int) error {
	if p.bytes > maxBytes {
		return fmt.Errorf("%w: the cached range exceeds %d bytes; raise MaxBytes, or cache a smaller range", ErrOutOfLimits, maxBytes)
	}
	return nil
}

// changesSince returns the differences from an older copy. A deletion gets the revision of the newer copy.
func (p *cachedPairs) changesSince(older *cachedPairs) (changes []cachedChange) {
	for key, pair := range p.byKey {
		if old := older.byKey[key]; old == nil || old.ModRevision != pair.ModRevision {
			changes = append(changes, cachedChange{Change{Pair: *pair, Kind: KindPut}, old != nil})
		}
	}
	for key, old := range older.byKey {
		if p.byKey[key] == nil {
			deleted := Pair{Key: old.Key, ModRevision: p.revision}
			changes = append(changes, cachedChange{Change{Pair: deleted, Kind: KindDelete}, true})
		}
	}
	return changes
}

func sizeOf(pair Pair) int { return len(pair.Key) + len(pair.Value) }

// sortedPairs returns the pairs that are not nil, in key order. It modifies its argument.
func sortedPairs(pairs []*Pair) []Pair {
	pairs = slices.DeleteFunc(pairs, func(pair *Pair) bool { return pair == nil })
	slices.SortFunc(pairs, func(a, b *Pair) int { return bytes.Compare(a.Key, b.Key) })
	return mapSlice(pairs, func(pair *Pair) Pair { return *pair })
}
