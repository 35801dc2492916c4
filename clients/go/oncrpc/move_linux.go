package oncrpc

import (
	"os"
	"syscall"
	"unsafe"
)

const moveStepBytes = 1 << 20

// moveOut copies a part of a buffer to the heap, and returns its pages to the system step by step.
func moveOut(source []byte) []byte {
	value := make([]byte, len(source))
	// Only whole pages within the source may be freed.
	page := os.Getpagesize()
	at := copy(value, source[:int(-uintptr(unsafe.Pointer(&source[0])))&(page-1)])
	for ; at+moveStepBytes <= len(source); at += moveStepBytes {
		step := source[at : at+moveStepBytes]
		copy(value[at:], step)
		syscall.Madvise(step, syscall.MADV_DONTNEED)
	}
	copy(value[at:], source[at:])
	return value
}
