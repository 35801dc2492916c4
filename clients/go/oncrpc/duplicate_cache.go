package oncrpc

import (
	"hash/maphash"
	"net/netip"
	"sync"
	"time"
)

const (
	// Each of the two generations has half of the cache's 65,536 replies and 8 MiB.
	generationEntries = 32_768
	generationBytes   = 4 << 20
	// duplicateLifetime is how long a reply is replayed after it was last sent.
	duplicateLifetime = 2 * time.Minute
	// Clients that count from 1 all use the xids below smallXIDs, and the kernel soon reuses their ports.
	smallXIDs = 1 << 16
)

// callKey identifies a call by its xid, and a hash of its source and all its bytes.
type callKey struct {
	hash uint64
	xid  uint32
}

// cachedReply has no pointers, so the garbage collector does not scan the cache.
type cachedReply struct {
	// start and end are offsets in the generation's replies.
	start, end int32
	// sentAt is the time since the cache was made.
	sentAt time.Duration
}

type generation struct {
	entries map[callKey]cachedReply
	replies []byte
}

// duplicateCache keeps a retransmitted UDP call from running twice. When the newer half of the cache is full, the older
// half is discarded.
type duplicateCache struct {
	seed   maphash.Seed
	madeAt time.Time

	mu           sync.Mutex
	running      map[callKey]bool
	newer, older generation
	privileged   privilegedPorts
}

func newDuplicateCache() *duplicateCache {
	return &duplicateCache{
		seed:    maphash.MakeSeed(),
		madeAt:  time.Now(),
		running: map[callKey]bool{},
		newer:   generation{entries: map[callKey]cachedReply{}},
	}
}

// isCacheable reports whether a message is a call of a procedure other than 0.
func isCacheable(message []byte) bool {
	return len(message) >= credentialAt && word(message, 1) == msgCall && word(message, 5) != 0
}

// replyTo returns the reply that a call has had before, or else the result of execute. The reply is empty if the call is
// one-way, or if this copy arrived before the reply. control is the datagram's control data.
func (c *duplicateCache) replyTo(call, control []byte, source netip.AddrPort, execute func() []byte) (reply []byte) {
	key := callKey{maphash.Bytes(c.seed, call) ^ maphash.Comparable(c.seed, source), word(call, 0)}
	if earlier, isRepeated := c.begin(key, source, control); isRepeated {
		return earlier
	}
	// This also runs if a handler ends the goroutine.
	defer func() { c.finish(key, reply) }()
	return execute()
}

// begin marks a new call as running.
func (c *duplicateCache) begin(key callKey, source netip.AddrPort, control []byte) (reply []byte, isRepeated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.running[key] {
		return nil, true
	}
	isPrivileged, isSmall := source.Port() < firstUnprivilegedPort, key.xid < smallXIDs
	if (isPrivileged || isSmall) && c.isEarlyCopy(key, control) {
		return nil, true
	}
	if (!isPrivileged || c.privileged.mayRepeat(source, key.xid)) && !isSmall {
		if reply, isRepeated = c.find(key); isRepeated {
			return reply, true
		}
	}
	c.running[key] = true
	return nil, false
}

// isEarlyCopy reports whether a datagram waited in the socket while its call was answered. It is then certainly a
// retransmission, whereas a later copy may come from a new client.
func (c *duplicateCache) isEarlyCopy(key callKey, control []byte) bool {
	entry, ok := c.newer.entries[key]
	if !ok {
		entry, ok = c.older.entries[key]
	}
	if !ok {
		return false
	}
	now := time.Now()
	return waitingTime(control, now) > now.Sub(c.madeAt)-entry.sentAt
}

func (c *duplicateCache) finish(key callKey, reply []byte) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.running, key)
	c.keep(key, reply)
}

// find returns a cached reply, and renews it. Stored bytes never change, so the reply stays valid without the lock.
func (c *duplicateCache) find(key callKey) (reply []byte, ok bool) {
	if entry, ok := c.newer.entries[key]; ok && c.isFresh(entry) {
		entry.sentAt = time.Since(c.madeAt)
		c.newer.entries[key] = entry
		return c.newer.replies[entry.start:entry.end], true
	}
	if entry, ok := c.older.entries[key]; ok && c.isFresh(entry) {
		reply = c.older.replies[entry.start:entry.end]
		c.keep(key, reply)
		return reply, true
	}
	return nil, false
}

func (c *duplicateCache) isFresh(entry cachedReply) bool {
	return time.Since(c.madeAt)-entry.sentAt <= duplicateLifetime
}

func (c *duplicateCache) keep(key callKey, reply []byte) {
	if len(c.newer.entries) >= generationEntries || len(c.newer.replies)+len(reply) > generationBytes {
		c.older = c.newer
		// The next generation probably grows as large as the last.
		c.newer = generation{make(map[callKey]cachedReply, len(c.older.entries)), make([]byte, 0, len(c.older.replies))}
	}
	start := len(c.newer.replies)
	c.newer.replies = append(c.newer.replies, reply...)
	c.newer.entries[key] = cachedReply{int32(start), int32(start + len(reply)), time.Since(c.madeAt)}
}
