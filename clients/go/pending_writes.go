package kv

import (
	"cmp"
	"slices"
	"sync"
)

// pendingWrites lets a release wait for the writes that began before it. A write allocates nothing here.
type pendingWrites struct {
	mu sync.Mutex
	// last is the number of the latest write.
	last uint64
	// count is how many writes that began after the last waiter are pending.
	count   int
	waiters []*writeWaiter
}

type writeWaiter struct {
	// count is how many writes are pending with a number above the previous waiter's last, and up to this last.
	count int
	last  uint64
	done  chan struct{}
}

// begin returns the number to pass to end.
func (p *pendingWrites) begin() uint64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.count++
	p.last++
	return p.last
}

func (p *pendingWrites) end(number uint64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	index, _ := slices.BinarySearchFunc(p.waiters, number, func(waiter *writeWaiter, number uint64) int {
		return cmp.Compare(waiter.last, number)
	})
	if index == len(p.waiters) {
		p.count--
		return
	}
	p.waiters[index].count--
	for len(p.waiters) > 0 && p.waiters[0].count == 0 {
		close(p.waiters[0].done)
		p.waiters = p.waiters[1:]
	}
}

// finished returns a channel that is closed when the writes that are pending now have ended, or nil if there are none.
func (p *pendingWrites) finished() <-chan struct{} {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.count == 0 && len(p.waiters) == 0 {
		return nil
	}
	waiter := &writeWaiter{count: p.count, last: p.last, done: make(chan struct{})}
	p.waiters = append(p.waiters, waiter)
	p.count = 0
	return waiter.done
}
