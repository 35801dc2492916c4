package oncrpc

import (
	"sync"
	"sync/atomic"
)

// replyRoom counts the large replies that clients have not read yet (ADR 64). While they fill it, a call waits if its
// procedure has returned a large reply before.
type replyRoom struct {
	limitBytes int64
	// admission is the queue of those calls. Only its holder receives from freed.
	admission sync.Mutex
	freed     chan struct{}
	usedBytes atomic.Int64
	// isWanted is true while a call waits for room.
	isWanted atomic.Bool
}

func newReplyRoom(limitBytes int64) *replyRoom {
	return &replyRoom{limitBytes: limitBytes, freed: make(chan struct{}, 1)}
}

// admit waits until there is room for a large reply. No other call is admitted until admitNext.
func (r *replyRoom) admit() {
	r.admission.Lock()
	for r.usedBytes.Load() >= r.limitBytes {
		r.isWanted.Store(true)
		<-r.freed
	}
	r.isWanted.Store(false)
}

func (r *replyRoom) admitNext() { r.admission.Unlock() }

func (r *replyRoom) add(bytes int64) { r.usedBytes.Add(r.shareOf(bytes)) }

func (r *replyRoom) remove(bytes int64) {
	r.usedBytes.Add(-r.shareOf(bytes))
	select {
	case r.freed <- struct{}{}:
	default:
	}
}

// shareOf limits what one reply counts, so that one slow reader does not stop all large replies.
func (r *replyRoom) shareOf(bytes int64) int64 { return min(bytes, r.limitBytes/4*3) }
