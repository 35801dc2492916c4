package oncrpc

import (
	"math/bits"
	"sync"
)

const (
	// Records of 4 KiB to 4 MiB are reused. Smaller ones are cheap to allocate, and larger ones are rare.
	smallestSpareBits = 12
	largestSpareBits  = 22
)

// spareRecords holds the memory of a client's finished calls and replies, until the garbage collector frees it. There
// is a pool for each power of two, so that small records cannot keep large buffers alive.
var spareRecords [largestSpareBits + 1]sync.Pool

// growRecord returns the record with room for so many more bytes, which are not cleared. The old slice must not be used
// afterwards.
func growRecord(record []byte, more int) []byte {
	size := len(record) + more
	if size <= cap(record) {
		return record
	}
	sizeBits := bits.Len(uint(size - 1))
	var larger []byte
	if sizeBits < smallestSpareBits || sizeBits > largestSpareBits {
		larger = make([]byte, 0, max(size, 2*len(record)))
	} else if spare, ok := spareRecords[sizeBits].Get().(*[]byte); ok {
		larger = *spare
	} else {
		larger = make([]byte, 0, 1<<sizeBits)
	}
	larger = append(larger, record...)
	recycleRecord(record)
	return larger
}

// recycleRecord offers the memory of a record to later records. No slice of it may be used afterwards.
func recycleRecord(record []byte) {
	if sizeBits := bits.Len(uint(cap(record))) - 1; smallestSpareBits <= sizeBits && sizeBits <= largestSpareBits {
		spareRecords[sizeBits].Put(new(record[:0]))
	}
}
