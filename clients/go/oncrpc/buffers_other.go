//go:build !unix

package oncrpc

// bufferGrowth is the factor between two sizes of buffers.
const bufferGrowth = 2

func allocate(size int) ([]byte, error) { return make([]byte, size), nil }

func deallocate([]byte) {}
