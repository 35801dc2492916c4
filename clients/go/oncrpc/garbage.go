package oncrpc

import (
	"runtime/debug"
	"runtime/metrics"
	"sync/atomic"
)

// garbage counts the large buffers that a server has dropped. At the collector's own pace, they would double the memory
// that large messages take.
type garbage struct {
	limitBytes int64
	bytes      atomic.Int64
}

// add collects the garbage once it exceeds its limit. It leaves a program alone that has so many pointers that
// collections are costly.
func (g *garbage) add(bytes int64) {
	if g.bytes.Add(bytes) < g.limitBytes {
		return
	}
	g.bytes.Store(0)
	scanned := []metrics.Sample{{Name: "/gc/scan/total:bytes"}}
	metrics.Read(scanned)
	if int64(scanned[0].Value.Uint64()) < g.limitBytes/2 {
		// Free pages count towards the process's limit too, and may be too scattered for the next buffer.
		debug.FreeOSMemory()
	}
}
