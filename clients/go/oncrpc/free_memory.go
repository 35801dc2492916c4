package oncrpc

import (
	"fmt"
	"io/fs"
	"math"
	"os"
	"runtime/metrics"
	"time"
)

// measurementTime is how long a measurement is used. Large messages cannot fill the margin within it.
const measurementTime = 2 * time.Millisecond

// goalToleranceBytes is how far a heap can stay beyond its goal, which under GOMEMLIMIT may be just the live data.
const goalToleranceBytes = 4 << 20

// freeMemory measures how much more memory the process can use, whatever holds the rest. Outside Linux, it has no limit.
type freeMemory struct {
	root       fs.FS
	limitBytes int64
	// marginBytes always stays free. Messages can always use as much, so that garbage alone stops nothing.
	marginBytes int64
	usedBytes   int64
	// growthBytes is the memory that the heap will take before its next collection.
	growthBytes int64
	// isCollectionLate is true while the heap is beyond its goal. A collection is then running, and ends by itself.
	isCollectionLate bool
	measuredAt       time.Time
}

func newFreeMemory(root fs.FS) freeMemory {
	machineKiB := int64(math.MaxInt64 >> 10)
	text, _ := fs.ReadFile(root, "proc/meminfo")
	fmt.Sscanf(string(text), "MemTotal: %d", &machineKiB)
	limitBytes := min(cgroupMemoryLimit(root), machineKiB<<10)
	return freeMemory{root: root, limitBytes: limitBytes, marginBytes: limitBytes / 16}
}

// spareBytes returns the free memory beyond the margin, which can be negative. Mapped files count as free.
func (m *freeMemory) spareBytes() int64 {
	if time.Since(m.measuredAt) >= measurementTime {
		m.measuredAt = time.Now()
		m.growthBytes, m.isCollectionLate = measureHeap()
		var size, resident, shared int64
		text, _ := fs.ReadFile(m.root, "proc/self/statm")
		if _, err := fmt.Sscan(string(text), &size, &resident, &shared); err == nil {
			m.usedBytes = (resident - shared) * int64(os.Getpagesize())
		}
	}
	return m.limitBytes - m.marginBytes - m.usedBytes
}

func measureHeap() (growthBytes int64, isCollectionLate bool) {
	samples := []metrics.Sample{
		{Name: "/gc/heap/goal:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(samples)
	goal, objects, free := samples[0].Value.Uint64(), samples[1].Value.Uint64(), samples[2].Value.Uint64()
	// The goal is not a size if the collector is off.
	if goal > math.MaxInt64/4 {
		return 0, false
	}
	return max(0, int64(goal)-int64(objects+free)), objects > goal+goalToleranceBytes
}
