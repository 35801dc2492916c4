package kv

import (
	"context"
	"sync"
)

const maxRejoinedWaiters = 32

// lockRejoins limits the waiters of each lock that are back in its queue after their entries have expired. Entries
// expire when a queue needs more renewals than the servers can handle. If all waiters returned, that would never end.
type lockRejoins struct {
	hooks  *callHooks
	mu     sync.Mutex
	byName map[string]*rejoinLimit
}

type rejoinLimit struct {
	// rejoined holds one element for each waiter that is back in the queue.
	rejoined chan struct{}
	users    int // guarded by lockRejoins.mu
}

// admit returns when a waiter may rejoin, or ctx has ended. The waiter must call leave when its wait ends.
func (r *lockRejoins) admit(ctx context.Context, name string) (leave func()) {
	limit := r.addUsers(name, 1)
	if r.hooks.takeSlot(ctx, limit.rejoined) != nil {
		return func() { r.addUsers(name, -1) }
	}
	return func() {
		<-limit.rejoined
		r.addUsers(name, -1)
	}
}

func (r *lockRejoins) addUsers(name string, count int) *rejoinLimit {
	r.mu.Lock()
	defer r.mu.Unlock()
	limit := r.byName[name]
	if limit == nil {
		limit = &rejoinLimit{rejoined: make(chan struct{}, maxRejoinedWaiters)}
		r.byName[name] = limit
	}
	if limit.users += count; limit.users == 0 {
		delete(r.byName, name)
	}
	return limit
}
