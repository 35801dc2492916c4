package kv

import (
	"slices"
	"time"
)

type slotWaiter struct {
	granted  chan struct{}
	deadline time.Time
	// leaf is the waiter's index in slotWaiters.nodes.
	leaf int
}

// slotWaiters keeps waiting calls in order of arrival. Each operation takes amortised logarithmic time.
type slotWaiters struct {
	// The second half has the calls, with nil for gaps. Node n is the one of nodes 2n and 2n+1 with the later deadline.
	nodes    []*slotWaiter
	nextLeaf int
}

func (w *slotWaiters) isEmpty() bool {
	return w.nodes == nil
}

func (w *slotWaiters) add(waiter *slotWaiter) {
	if w.nextLeaf == len(w.nodes) {
		w.rebuild()
	}
	waiter.leaf = w.nextLeaf
	w.nextLeaf++
	w.set(waiter.leaf, waiter)
}

func (w *slotWaiters) remove(waiter *slotWaiter) {
	w.set(waiter.leaf, nil)
	if w.nodes[1] == nil {
		*w = slotWaiters{}
	}
}

func (w *slotWaiters) oldest() *slotWaiter {
	return w.firstFrom(time.Time{})
}

// firstFrom returns the oldest call whose deadline is at the given time or later, or nil. There must be a waiting call.
func (w *slotWaiters) firstFrom(earliest time.Time) *slotWaiter {
	matches := func(node int) bool { return w.nodes[node] != nil && !w.nodes[node].deadline.Before(earliest) }
	node := 1
	if !matches(node) {
		return nil
	}
	for node < len(w.nodes)/2 {
		node *= 2
		if !matches(node) {
			node++
		}
	}
	return w.nodes[node]
}

func (w *slotWaiters) set(leaf int, waiter *slotWaiter) {
	w.nodes[leaf] = waiter
	for node := leaf / 2; node > 0; node /= 2 {
		later, other := w.nodes[2*node], w.nodes[2*node+1]
		if later == nil || other != nil && other.deadline.After(later.deadline) {
			later = other
		}
		w.nodes[node] = later
	}
}

// rebuild closes the gaps, and leaves room for at least as many calls again.
func (w *slotWaiters) rebuild() {
	waiters := slices.DeleteFunc(w.nodes[len(w.nodes)/2:], func(waiter *slotWaiter) bool { return waiter == nil })
	capacity := 1
	for capacity < 2*len(waiters) {
		capacity *= 2
	}
	*w = slotWaiters{nodes: make([]*slotWaiter, 2*capacity), nextLeaf: capacity}
	for _, waiter := range waiters {
		w.add(waiter)
	}
}
