package oncrpc

import (
	"cmp"
	"slices"
	"sync"
)

// uploadRoom decides when the server reads more of a large call (ADR 64). Until then, TCP holds back the call's data.
//
// A call in fragments does not announce its size, so calls reserve their room in steps, and can fill it before any of
// them is complete. The largest upload therefore needs no room. It waits only while complete calls fill the room, because
// those end without it. The others may use more of the room the older they are, so that they can outgrow a slow one.
type uploadRoom struct {
	limitBytes int64
	// concurrentCallsBytes is the size of the complete calls that take no room from uploads.
	concurrentCallsBytes int64

	mu            sync.Mutex
	completeBytes int64
	// uploads are the incomplete calls that have asked for room, oldest first.
	uploads []*upload
}

// upload is a connection's current call. Only that connection passes it to the room.
type upload struct {
	reservedBytes, wantedBytes int64
	isComplete                 bool
	granted                    chan struct{}
}

func (u *upload) isWaiting() bool { return u.wantedBytes > u.reservedBytes }

// reserve waits until the call may grow to this size. A stopping server needs no way to interrupt it: each connection
// that ends makes room for the next.
func (r *uploadRoom) reserve(u *upload, bytes int64) {
	r.mu.Lock()
	if u.reservedBytes == 0 {
		r.uploads = append(r.uploads, u)
	}
	u.wantedBytes = bytes
	u.granted = make(chan struct{})
	r.grant()
	r.mu.Unlock()
	<-u.granted
}

// complete replaces an upload's reservation with the size of its call.
func (r *uploadRoom) complete(u *upload, bytes int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.remove(u)
	*u = upload{reservedBytes: bytes, isComplete: true}
	r.completeBytes += bytes
	r.grant()
}

func (r *uploadRoom) release(u *upload) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if u.isComplete {
		r.completeBytes -= u.reservedBytes
	} else {
		r.remove(u)
	}
	*u = upload{}
	r.grant()
}

// isWanted reports whether an upload waits for room.
func (r *uploadRoom) isWanted() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.ContainsFunc(r.uploads, (*upload).isWaiting)
}

func (r *uploadRoom) remove(u *upload) {
	r.uploads = slices.DeleteFunc(r.uploads, func(other *upload) bool { return other == u })
}

// grant gives the free room to the uploads that wait.
func (r *uploadRoom) grant() {
	if len(r.uploads) == 0 {
		return
	}
	largest := slices.MaxFunc(r.uploads, func(a, b *upload) int { return cmp.Compare(a.reservedBytes, b.reservedBytes) })
	others := slices.DeleteFunc(slices.Clone(r.uploads), func(u *upload) bool { return u == largest })
	usedBytes := max(0, r.completeBytes-r.concurrentCallsBytes)
	if largest.isWaiting() && usedBytes <= r.limitBytes {
		largest.grant()
	}
	for _, u := range others {
		usedBytes += u.reservedBytes
	}
	for index, u := range others {
		growthBytes := u.wantedBytes - u.reservedBytes
		// The first may fill the room, and the youngest little more than half of it.
		shareBytes := r.limitBytes/2 + r.limitBytes/2/int64(index+1)
		if u.isWaiting() && usedBytes+growthBytes <= shareBytes {
			usedBytes += growthBytes
			u.grant()
		}
	}
}

func (u *upload) grant() {
	u.reservedBytes = u.wantedBytes
	close(u.granted)
}
