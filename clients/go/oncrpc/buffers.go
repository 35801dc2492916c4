package oncrpc

import (
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// largeValueBytes is the size above which a value of a reply is worth a buffer.
	largeValueBytes     = 64 << 10
	smallestBufferBytes = 256 << 10
	// spareBytesMax bounds the memory of the buffers that are kept for the next messages.
	spareBytesMax = 64 << 20
	// spareTime is how long those buffers are kept.
	spareTime = time.Second
)

// buffer is the memory of one large message. The zero value has none.
type buffer struct {
	memory []byte
	// usedBytes is the most that any message has filled. Only that part takes memory.
	usedBytes int
}

// buffers lends the memory for large calls and replies. It reuses recent buffers, because a new one costs a page fault
// for each page.
type buffers struct {
	limitBytes int

	mu         sync.Mutex
	spare      []buffer
	spareBytes int
	expiry     *time.Timer
}

// grow moves data to a buffer of at least this size, which replaces the given one. If the system refuses that memory,
// the result is on the heap.
func (p *buffers) grow(current *buffer, data []byte, size int) []byte {
	larger := p.take(size)
	memory := larger.memory
	if memory == nil {
		memory = make([]byte, max(size, 2*len(data)))
	}
	moved := memory[:copy(memory, data)]
	p.give(current, len(data))
	*current = larger
	return moved
}

func (p *buffers) take(size int) buffer {
	capacity := smallestBufferBytes
	for capacity < size && capacity <= math.MaxInt/bufferGrowth {
		capacity *= bufferGrowth
	}
	capacity = max(capacity, size)
	p.mu.Lock()
	for at, spare := range slices.Backward(p.spare) {
		if len(spare.memory) == capacity {
			p.spare = slices.Delete(p.spare, at, at+1)
			p.spareBytes -= spare.usedBytes
			p.mu.Unlock()
			return spare
		}
	}
	p.mu.Unlock()
	memory, _ := allocate(capacity)
	return buffer{memory: memory}
}

// give takes back a buffer, if there is one. No slice of it may be used afterwards.
func (p *buffers) give(returned *buffer, usedBytes int) {
	if returned.memory == nil {
		return
	}
	spare := buffer{returned.memory, max(returned.usedBytes, usedBytes, smallestBufferBytes)}
	*returned = buffer{}
	p.mu.Lock()
	isKept := p.spareBytes+spare.usedBytes <= p.limitBytes
	if isKept {
		p.spare = append(p.spare, spare)
		p.spareBytes += spare.usedBytes
		if p.expiry == nil {
			p.expiry = time.AfterFunc(spareTime, p.dropSpare)
		}
	}
	p.mu.Unlock()
	if !isKept {
		deallocate(spare.memory)
	}
}

func (p *buffers) dropSpare() {
	p.mu.Lock()
	dropped := p.spare
	p.spare, p.spareBytes, p.expiry = nil, 0, nil
	p.mu.Unlock()
	for _, spare := range dropped {
		deallocate(spare.memory)
	}
}
