//go:build unix

package oncrpc

import "syscall"

// bufferGrowth is the factor between two sizes of buffers. It can be large, because unused pages take no memory.
const bufferGrowth = 8

// allocate returns memory outside the heap. On the heap, it would let as much garbage pile up before a collection.
func allocate(size int) ([]byte, error) {
	return syscall.Mmap(-1, 0, size, syscall.PROT_READ|syscall.PROT_WRITE, syscall.MAP_ANON|syscall.MAP_PRIVATE)
}

func deallocate(memory []byte) { syscall.Munmap(memory) }
