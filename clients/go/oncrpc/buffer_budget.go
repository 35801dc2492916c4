package oncrpc

import (
	"runtime"
	"runtime/metrics"
	"slices"
	"sync"
	"time"
)

const (
	// Several calls may exceed the limit at a time, so that a slow one does not delay the rest.
	overdraftsMax = 8
	// handlerWaitMax is a handler's longest wait for room. It is well below the 25 s after which a C client gives up.
	handlerWaitMax = 10 * time.Second
)

// bufferBudget shares ServerLimits.BufferedBytes among the connections.
//
// A call's size is unknown until its last fragment, so partly received calls can fill the buffers. A few of them then
// get an overdraft, which may grow while the other overdrafts total at most a quarter of the limit. The overdraft that
// grew last can always grow again, so calls cannot deadlock.
type bufferBudget struct {
	limitBytes int64
	// admission is the queue of the handlers. Only its holder receives from settled.
	admission sync.Mutex
	settled   chan struct{}

	mu                                    sync.Mutex
	usedBytes, replyBytes, overdraftBytes int64
	overdrafts                            int
	// garbageBytes is the size of the buffers that were dropped since the last collection.
	garbageBytes int64
	// waiting and replies have the oldest entry first.
	waiting []bufferRequest
	replies []*bufferShare
}

// bufferShare is a connection's part of the budget. It changes only during the connection's own calls of the budget.
type bufferShare struct {
	bytes, overdraftBytes int64
	// abort closes the connection, which then releases the share.
	abort func()
}

type bufferRequest struct {
	share   *bufferShare
	wanted  int64
	granted chan struct{}
}

func newBufferBudget(limitBytes int64) *bufferBudget {
	return &bufferBudget{limitBytes: limitBytes, settled: make(chan struct{}, 1)}
}

// reserve raises the share for a call, and waits until there is room. A stopping server needs no way to interrupt it:
// each connection that ends makes room for the next.
func (b *bufferBudget) reserve(share *bufferShare, wanted int) {
	request := bufferRequest{share, int64(wanted), make(chan struct{})}
	b.mu.Lock()
	if !b.grant(request) {
		b.waiting = append(b.waiting, request)
	}
	b.mu.Unlock()
	<-request.granted
}

// settle replaces a share with that of a reply, or releases it if replyBytes is 0.
func (b *bufferBudget) settle(share *bufferShare, replyBytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if share.overdraftBytes > 0 {
		b.overdrafts--
		b.overdraftBytes -= share.overdraftBytes
		share.overdraftBytes = 0
	}
	if at := slices.Index(b.replies, share); at >= 0 {
		b.replies = slices.Delete(b.replies, at, at+1)
		b.replyBytes -= share.bytes
	}
	if replyBytes > 0 {
		b.replies = append(b.replies, share)
		b.replyBytes += replyBytes
	}
	b.setShare(share, replyBytes)
	b.waiting = slices.DeleteFunc(b.waiting, b.grant)
	select {
	case b.settled <- struct{}{}:
	default:
	}
}

// admit waits until a handler may start. Once the handler is overdue, it drops the replies that did not fit. No other
// handler is admitted until admitNext.
func (b *bufferBudget) admit() {
	deadline := time.Now().Add(handlerWaitMax)
	b.admission.Lock()
	for excess := b.excessReply(); excess != nil; excess = b.excessReply() {
		if left := time.Until(deadline); left > 0 {
			select {
			case <-b.settled:
			case <-time.After(left):
			}
		} else {
			excess.abort()
			<-b.settled
		}
	}
}

func (b *bufferBudget) admitNext() { b.admission.Unlock() }

// excessReply returns the newest reply if handlers must wait, or else nil. Calls alone never make handlers wait,
// because only handlers free their memory.
func (b *bufferBudget) excessReply() *bufferShare {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.usedBytes > b.limitBytes && b.replyBytes > b.limitBytes/2 {
		return b.replies[len(b.replies)-1]
	}
	return nil
}

func (b *bufferBudget) isFull() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.usedBytes > b.limitBytes || len(b.waiting) > 0
}

func (b *bufferBudget) grant(request bufferRequest) bool {
	share := request.share
	if growth := request.wanted - share.bytes; b.usedBytes+growth > b.limitBytes {
		if b.overdraftBytes-share.overdraftBytes > b.limitBytes/4 {
			return false
		}
		if share.overdraftBytes == 0 {
			if b.overdrafts == overdraftsMax {
				return false
			}
			b.overdrafts++
		}
		share.overdraftBytes += growth
		b.overdraftBytes += growth
	}
	b.setShare(share, request.wanted)
	close(request.granted)
	return true
}

func (b *bufferBudget) setShare(share *bufferShare, bytes int64) {
	b.usedBytes += bytes - share.bytes
	b.garbageBytes += share.bytes
	share.bytes = bytes
	if b.usedBytes > b.limitBytes/2 && b.garbageBytes > b.limitBytes/16 {
		b.collectGarbage()
	}
}

// collectGarbage keeps full buffers from taking twice their size, as they would at the collector's own pace. It leaves
// a program alone that has so many pointers that collections are costly.
func (b *bufferBudget) collectGarbage() {
	b.garbageBytes = 0
	scanned := []metrics.Sample{{Name: "/gc/scan/total:bytes"}}
	metrics.Read(scanned)
	if int64(scanned[0].Value.Uint64()) < b.limitBytes/8 {
		runtime.GC()
	}
}
