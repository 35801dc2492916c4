package oncrpc

import (
	"slices"
	"sync"
)

// bufferBudget shares ServerLimits.BufferedBytes among the connections.
//
// A call's size is unknown until its last fragment. So a call may grow only while the other connections leave room for
// the largest record. The call that grew last can then always finish, and partly received calls cannot deadlock.
type bufferBudget struct {
	limitBytes, recordBytes int64

	mu        sync.Mutex
	usedBytes int64
	// waiting has the oldest request first.
	waiting []bufferRequest
}

type bufferRequest struct {
	held, wanted int
	granted      chan struct{}
}

// reserve raises a connection's share from held to wanted bytes, and waits until there is room. A stopping server
// needs no way to interrupt it: each connection that ends makes room for the next.
func (b *bufferBudget) reserve(held, wanted int) {
	request := bufferRequest{held, wanted, make(chan struct{})}
	b.mu.Lock()
	if !b.grant(request) {
		b.waiting = append(b.waiting, request)
	}
	b.mu.Unlock()
	<-request.granted
}

// add counts memory that is already allocated, or freed if bytes is negative. It fails if growth exceeds the limit.
func (b *bufferBudget) add(bytes int) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.usedBytes += int64(bytes)
	if bytes > 0 {
		return b.usedBytes <= b.limitBytes
	}
	b.waiting = slices.DeleteFunc(b.waiting, b.grant)
	return true
}

func (b *bufferBudget) hasWaiters() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.waiting) > 0
}

func (b *bufferBudget) grant(request bufferRequest) bool {
	others := b.usedBytes - int64(request.held)
	if others > b.limitBytes-b.recordBytes {
		return false
	}
	b.usedBytes = others + int64(request.wanted)
	close(request.granted)
	return true
}
