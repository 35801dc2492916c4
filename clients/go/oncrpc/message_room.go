package oncrpc

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

// A waiting message looks for memory that the program has freed at this interval, and is reported after waitWarningTime.
const memoryCheckTime, waitWarningTime = 100 * time.Millisecond, time.Second

// While messages hold less than one of unmeasuredParts of the margin, free memory is not measured.
const unmeasuredParts = 4

// messageRoom is the account of the memory that large calls and replies hold. Nothing waits below its limit while
// the process has memory to spare. Beyond that, there are two ways forward:
//
//   - A modest message uses a reserve, so that it does not wait for slow peers.
//   - A few calls may finish, because a call in fragments does not announce its size, and parts could fill all the room.
//
// The arguments of running handlers are the program's own data, which only the measurement counts. roomFigures decides.
type messageRoom struct {
	limitBytes int64
	log        *serverLog
	serving    context.Context

	mu      sync.Mutex
	process freeMemory
	// The bytes of incomplete calls, of complete calls that have not been decoded, of running calls, and of replies.
	uploadBytes, queuedBytes, runningBytes, replyBytes int64
	// largestReplyBytes is the most by which a reply can have exceeded the limit.
	largestReplyBytes int64
	finishing         []*upload
	waiting           []*waiter
}

// upload is a connection's current call. Only that connection passes it to the room.
type upload struct {
	// heldBytes is 0 until the call has had room. total is the sum to which they count.
	heldBytes, receivedBytes int64
	total                    *int64
	// finishingFrom is the call's size when it was allowed to finish beyond the limit.
	finishingFrom int64
}

func (u *upload) beyondLimit() int64 { return u.receivedBytes - u.finishingFrom }

type waiter struct {
	// tryStart takes the room if there is any. promisedBytes are the next reads of the uploads that have just resumed.
	tryStart   func(promisedBytes int64) bool
	started    chan struct{}
	hasStarted bool
}

// grow counts what has arrived of a call, and waits until more may be read.
func (r *messageRoom) grow(u *upload, receivedBytes int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	u.receivedBytes = int64(receivedBytes)
	if u.heldBytes > 0 {
		r.move(u, &r.uploadBytes)
	}
	if !r.mayGrow(u, 0) {
		r.wait(func(promisedBytes int64) bool { return r.mayGrow(u, promisedBytes) })
	}
	r.move(u, &r.uploadBytes)
}

// complete counts a call that has arrived, and start one whose arguments have been decoded.
func (r *messageRoom) complete(u *upload, bytes int) { r.advance(u, int64(bytes), &r.queuedBytes) }
func (r *messageRoom) start(u *upload)               { r.advance(u, u.heldBytes, &r.runningBytes) }
func (r *messageRoom) release(u *upload)             { r.advance(u, 0, nil) }

func (r *messageRoom) advance(u *upload, bytes int64, total *int64) {
	if u.heldBytes == 0 {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.finishing = slices.DeleteFunc(r.finishing, func(other *upload) bool { return other == u })
	u.receivedBytes = bytes
	r.move(u, total)
	r.startWaiting()
}

// move counts a call's bytes towards another sum, or towards none.
func (r *messageRoom) move(u *upload, total *int64) {
	if u.total != nil {
		*u.total -= u.heldBytes
	}
	if total == nil {
		*u = upload{}
		return
	}
	u.heldBytes, u.total = u.receivedBytes, total
	*total += u.heldBytes
}

// hasRoomForReply reports whether a call may start whose procedure has returned up to so many bytes before.
func (r *messageRoom) hasRoomForReply(bytes int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.mayReply(bytes)
}

// awaitReply waits for that room, and counts it as a reply, so that no later call takes it.
func (r *messageRoom) awaitReply(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	isHeld := false
	tryHold := func(int64) bool {
		if isHeld = r.mayReply(bytes); isHeld {
			r.replyBytes += r.shareOf(bytes)
		}
		return isHeld
	}
	if !tryHold(0) {
		r.wait(tryHold)
	}
	if !isHeld {
		r.replyBytes += r.shareOf(bytes)
	}
}

func (r *messageRoom) holdReply(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replyBytes += r.shareOf(bytes)
	r.largestReplyBytes = max(r.largestReplyBytes, r.shareOf(bytes))
}

func (r *messageRoom) releaseReply(bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.replyBytes -= r.shareOf(bytes)
	r.startWaiting()
}

// isWanted reports whether any message waits for room, or incomplete calls have exceeded the limit.
func (r *messageRoom) isWanted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.waiting) > 0 || r.uploadBytes > r.limitBytes
}

// isShortOf reports whether the process lacks so much free memory beside its reserves.
func (r *messageRoom) isShortOf(bytes int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return !r.figures().hasSpare(bytes)
}

// shareOf limits what one reply counts, so that one slow reader does not stop all large replies.
func (r *messageRoom) shareOf(bytes int64) int64 { return min(bytes, r.limitBytes/4*3) }

func (r *messageRoom) mayReply(bytes int64) bool { return r.figures().replyCase(bytes) != caseFull }

func (r *messageRoom) mayGrow(u *upload, promisedBytes int64) bool {
	found := r.figures().uploadCase(u, promisedBytes)
	if (found == caseFinishing || found == casePaused) && !slices.Contains(r.finishing, u) {
		u.finishingFrom = u.receivedBytes
		r.finishing = append(r.finishing, u)
	}
	return found == caseWithinLimit || found == caseModest || found == caseFinishing
}

func (r *messageRoom) figures() roomFigures {
	// The measurement also updates growthBytes.
	spareBytes := r.spareBytes()
	return roomFigures{
		limitBytes:        r.limitBytes,
		uploadBytes:       r.uploadBytes,
		queuedBytes:       r.queuedBytes,
		runningBytes:      r.runningBytes,
		replyBytes:        r.replyBytes,
		largestReplyBytes: r.largestReplyBytes,
		finishing:         r.finishing,
		marginBytes:       r.process.marginBytes,
		spareBytes:        spareBytes,
		growthBytes:       r.process.growthBytes,
		isCollectionLate:  r.process.isCollectionLate,
	}
}

func (r *messageRoom) spareBytes() int64 {
	heldBytes := r.uploadBytes + r.queuedBytes + r.runningBytes + r.replyBytes
	if heldBytes < r.process.marginBytes/unmeasuredParts {
		return math.MaxInt64
	}
	// Messages can always use the margin, so that garbage alone stops nothing.
	if leftBytes := r.process.marginBytes - heldBytes; leftBytes > 0 {
		return max(r.process.spareBytes(), leftBytes)
	}
	return r.process.spareBytes()
}

// wait returns when tryStart has succeeded, or the server stops. It unlocks the room meanwhile.
func (r *messageRoom) wait(tryStart func(int64) bool) {
	w := &waiter{tryStart: tryStart, started: make(chan struct{})}
	r.waiting = append(r.waiting, w)
	checks := time.NewTicker(memoryCheckTime)
	defer checks.Stop()
	for since := time.Now(); !w.hasStarted; {
		if r.serving.Err() != nil {
			r.waiting = slices.DeleteFunc(r.waiting, func(other *waiter) bool { return other == w })
			return
		}
		if time.Since(since) > waitWarningTime {
			r.warn()
		}
		r.mu.Unlock()
		select {
		case <-w.started:
		case <-checks.C:
		}
		r.mu.Lock()
		// The oldest waiter looks for all of them.
		if !w.hasStarted && r.waiting[0] == w {
			r.startWaiting()
		}
	}
}

func (r *messageRoom) startWaiting() {
	var promisedBytes int64
	r.waiting = slices.DeleteFunc(r.waiting, func(w *waiter) bool {
		if !w.tryStart(promisedBytes) {
			return false
		}
		promisedBytes += uploadReadBytes
		w.hasStarted = true
		close(w.started)
		return true
	})
}

func (r *messageRoom) warn() {
	const waited = "a call has waited for more than a second, because "
	if r.uploadBytes+r.queuedBytes+r.replyBytes >= r.limitBytes {
		r.log.warnRarely(waited+"large messages hold all the memory that they may use; raise ServerLimits.BufferedBytes", "limit", r.limitBytes)
	} else {
		freeBytes := r.process.spareBytes() + r.process.marginBytes
		r.log.warnRarely(waited+"the process has little free memory; give it more memory", "free", freeBytes, "limit", r.process.limitBytes)
	}
}
