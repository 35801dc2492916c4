package oncrpc

import "slices"

const (
	// A message up to modestBytesMax may use a reserve beyond the limit. It gets one of reserveParts of what is left there,
	// so that slow peers never use it up.
	modestBytesMax, reserveParts = 4 << 20, 8
	// reserveBytesMax is the most free memory that is kept for that reserve, and again for the calls that finish.
	reserveBytesMax = 64 << 20
	// reserveBytesMin is always left for modest uploads, so that small calls pass even many large ones.
	reserveBytesMin = 2 << 20
	// finishingUploads is the number of calls that may finish beyond the limit. With fewer, slow links would take turns.
	finishingUploads = 8
	// reserves is the number of ways beyond the limit: modest messages, and finishing uploads.
	reserves = 2
	// copies is how often a message is in memory. A reply exists as the handler's result, and encoded. The decoder copies
	// a call to the heap, where it lets as much garbage pile up.
	copies = 2
)

// roomFigures is what decides whether a large message gets memory or waits. Its methods are pure functions.
type roomFigures struct {
	limitBytes int64
	// The bytes of incomplete calls, of complete calls that have not been decoded, of running calls, and of replies.
	uploadBytes, queuedBytes, runningBytes, replyBytes int64
	// largestReplyBytes is the most by which a reply can have exceeded the limit.
	largestReplyBytes int64
	// finishing are the uploads that have a place to finish beyond the limit.
	finishing []*upload
	// The process's memory, as freeMemory describes it.
	marginBytes, spareBytes, growthBytes int64
	isCollectionLate                     bool
}

// roomCase is the reason why a message proceeds or waits. The first case that applies decides.
type roomCase string

const (
	// Messages hold less than the limit, and free memory is ample. The message proceeds.
	caseWithinLimit roomCase = "within limit"
	// The message fits its part of the reserve, and proceeds.
	caseModest roomCase = "modest"
	// A reply fits neither, so its call waits. The remaining cases are for uploads.
	caseFull roomCase = "full"
	// Complete calls fill the room or the margin, and will end without this upload. It waits.
	caseBehindQueue roomCase = "behind queue"
	// Other uploads have all the places for finishing beyond the limit. It waits.
	caseNoPlace roomCase = "no place"
	// The upload has or gets such a place, and proceeds.
	caseFinishing roomCase = "finishing"
	// The upload has or gets such a place, but waits for memory.
	casePaused roomCase = "paused"
)

// uploadCase decides whether more of a call is read. promisedBytes are the next reads of the uploads that have just resumed.
func (f roomFigures) uploadCase(u *upload, promisedBytes int64) roomCase {
	isAmple := f.hasSpare(f.uploadBytes + copies*u.receivedBytes + promisedBytes)
	switch {
	case f.heldBytes()+promisedBytes < f.limitBytes && isAmple:
		return caseWithinLimit
	case u.receivedBytes < min(f.modestBytes(promisedBytes), f.spareForModest(promisedBytes)/reserveParts):
		return caseModest
	case f.queuedBytes >= min(f.limitBytes, f.marginBytes):
		return caseBehindQueue
	case !slices.Contains(f.finishing, u) && len(f.finishing) == finishingUploads:
		return caseNoPlace
	case f.hasMemoryToFinish(u):
		return caseFinishing
	default:
		return casePaused
	}
}

// replyCase decides whether a call may start whose procedure has returned up to so many bytes before.
func (f roomFigures) replyCase(bytes int64) roomCase {
	isAmple := f.replyBytes < f.marginBytes || f.hasSpare(copies*bytes)
	switch {
	case f.replyBytes == 0 || (f.heldBytes() < f.limitBytes && isAmple):
		return caseWithinLimit
	case bytes <= f.modestBytes(0):
		return caseModest
	default:
		return caseFull
	}
}

// hasMemoryToFinish lets the upload that has gone furthest beyond the limit grow while there is free memory. The others
// share a reserve.
func (f roomFigures) hasMemoryToFinish(u *upload) bool {
	var furthest *upload
	var copyBytes int64
	for _, other := range f.finishing {
		copyBytes += other.receivedBytes
		if furthest == nil || other.beyondLimit() > furthest.beyondLimit() {
			furthest = other
		}
	}
	if furthest == nil || furthest == u {
		// Waiting helps only if other messages or a running collection will free memory.
		willBeFreed := f.isCollectionLate || f.queuedBytes+f.runningBytes+f.replyBytes >= f.marginBytes
		return f.spareBytes > u.receivedBytes || !willBeFreed
	}
	if !slices.Contains(f.finishing, u) {
		copyBytes += u.receivedBytes
	}
	sharedBytes := min(f.limitBytes/4, f.reserveBytes())
	return f.finishingBytes()-furthest.beyondLimit() < sharedBytes && f.hasSpare(copyBytes)
}

// spareForModest returns the free memory that modest uploads may use. Each may be the beginning of a large call, so
// together they get one reserve. They leave the rest to the uploads that finish, and to their garbage.
func (f roomFigures) spareForModest(promisedBytes int64) int64 {
	usedBytes := f.uploadBytes
	for _, u := range f.finishing {
		if u.receivedBytes > modestBytesMax {
			usedBytes -= u.receivedBytes
		}
	}
	beyondReservesBytes := f.spareBytes - promisedBytes - reserves*f.reserveBytes() - f.growthBytes
	return max(beyondReservesBytes, f.reserveBytes()-usedBytes, reserveBytesMin)
}

// modestBytes returns the size up to which a message may use what is left of the reserve.
func (f roomFigures) modestBytes(promisedBytes int64) int64 {
	excessBytes := max(0, f.heldBytes()+promisedBytes-min(f.largestReplyBytes, f.replyBytes)-f.limitBytes)
	return min(modestBytesMax, min(f.limitBytes/4-excessBytes, f.spareBytes-promisedBytes)/reserveParts)
}

// heldBytes returns what counts towards the limit.
func (f roomFigures) heldBytes() int64 {
	return f.uploadBytes + f.queuedBytes + f.replyBytes - f.finishingBytes()
}

func (f roomFigures) finishingBytes() (bytes int64) {
	for _, u := range f.finishing {
		bytes += u.beyondLimit()
	}
	return bytes
}

func (f roomFigures) reserveBytes() int64 { return min(f.marginBytes, reserveBytesMax) }

// hasSpare reports whether so much memory is free, beside the reserves and the garbage that the heap will have.
func (f roomFigures) hasSpare(bytes int64) bool {
	return f.spareBytes > reserves*f.reserveBytes()+f.growthBytes+bytes
}
