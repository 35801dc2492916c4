package kv

import wire "sundial.example/kv/gen/kv"

// A cache applies a backlog of this many bytes more than its own size, because a reload merges revisions.
const cacheSlackBytes = 4 << 20

// cacheLag measures the backlog of changes that a cache had when it last learned the store's revision (rule 13.3).
type cacheLag struct {
	storeRevision uint64
	// bytes is the size of the changes that the cache has received without reaching storeRevision.
	bytes int
	// isBehind is true while the backlog needs more than one response.
	isBehind bool
}

// note is called after the events of a response have been applied.
func (l *cacheLag) note(events []wire.KvEvent, cacheRevision, storeRevision uint64) {
	if cacheRevision >= l.storeRevision {
		*l = cacheLag{storeRevision: storeRevision, isBehind: l.bytes > 0 && cacheRevision < storeRevision}
		return
	}
	// An empty response may come from a server that lags, which must not be polled in a tight loop.
	l.isBehind = len(events) > 0
	for _, event := range events {
		l.bytes += sizeOf(event.Pair)
	}
}

func (l *cacheLag) isWorthReloading(cacheBytes int) bool { return l.bytes > cacheBytes+cacheSlackBytes }
