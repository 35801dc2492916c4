package kv

import (
	"context"
	"errors"
	"slices"
	"sync"

	wire "sundial.example/kv/gen/kv"
)

// ownLocks tracks a client's locks together with the deletions that could remove their entries.
type ownLocks struct {
	mu sync.Mutex
	// held maps the key of an entry to its lock.
	held      map[string]heldLock
	acquiring map[*lockQueue]struct{}
	// rangeDeletions has the deletions in flight. Each channel is closed when its transaction ends.
	rangeDeletions map[chan struct{}][]Op
	hooks          *callHooks
}

type heldLock struct {
	*kept
	queue lockQueue
}

func newOwnLocks() *ownLocks {
	return &ownLocks{
		held:           map[string]heldLock{},
		acquiring:      map[*lockQueue]struct{}{},
		rangeDeletions: map[chan struct{}][]Op{},
	}
}

// add registers a lock for as long as it is held.
func (o *ownLocks) add(place string, lock heldLock) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.held[place] = lock
	context.AfterFunc(lock.ctx, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.held, place)
	})
}

func (o *ownLocks) queues() (queues []lockQueue) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for queue := range o.acquiring {
		queues = append(queues, *queue)
	}
	for _, lock := range o.held {
		if lock.ctx.Err() == nil {
			queues = append(queues, lock.queue)
		}
	}
	return queues
}

// beginAcquiring makes later range deletions spare a lock. It waits for the earlier ones, which could otherwise be
// applied after the lock is granted, or until ctx ends.
func (o *ownLocks) beginAcquiring(ctx context.Context, queue *lockQueue) (finish func()) {
	var earlier []chan struct{}
	o.mu.Lock()
	o.acquiring[queue] = struct{}{}
	for done, ops := range o.rangeDeletions {
		if slices.ContainsFunc(ops, queue.isDeletedBy) {
			earlier = append(earlier, done)
		}
	}
	o.mu.Unlock()
	for _, done := range earlier {
		_ = o.hooks.reportWait(ctx, func() error {
			select {
			case <-done:
			case <-ctx.Done():
			}
			return contextError(ctx)
		})
	}
	return func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.acquiring, queue)
	}
}

// setPlace records the entry of a waiter, or nil if it has none.
func (o *ownLocks) setPlace(queue *lockQueue, place []byte) {
	o.mu.Lock()
	defer o.mu.Unlock()
	queue.place = string(place)
}

// beginRangeDeletion returns the queues that a transaction must spare.
func (o *ownLocks) beginRangeDeletion(branches []Branch) (_ []lockQueue, finish func()) {
	ops := opsWhere(branches, deletesLocks)
	if len(ops) == 0 {
		return nil, func() {}
	}
	done := make(chan struct{})
	o.mu.Lock()
	o.rangeDeletions[done] = ops
	o.mu.Unlock()
	isUnaffected := func(queue lockQueue) bool { return !slices.ContainsFunc(ops, queue.isDeletedBy) }
	return slices.DeleteFunc(o.queues(), isUnaffected), func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.rangeDeletions, done)
		close(done)
	}
}

// keyDeletion has the locks whose entries a request may delete by key. They do not count as held until it finishes.
type keyDeletion map[string]*kept

func deletesKey(op Op) bool { return op.Kind == wire.KV_OP_DELETE }

func (o *ownLocks) beginKeyDeletion(ops ...Op) keyDeletion {
	if len(ops) == 0 {
		return nil
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	deletion := keyDeletion{}
	for _, op := range ops {
		if lock, isHeld := o.held[string(op.Key)]; isHeld && deletion[string(op.Key)] == nil {
			deletion[string(op.Key)] = lock.kept
			lock.deletions.Add(1)
		}
	}
	return deletion
}

// applied records the deletion of a key. Deleting a lock's entry releases that lock.
func (d keyDeletion) applied(key string, existed bool) {
	switch lock := d[key]; {
	case lock == nil:
	case existed:
		lock.isReleased.Store(true)
		lock.end(lock.releaseCause())
	default:
		lock.isGone.Store(true)
	}
}

func (d keyDeletion) finish(err error) {
	for _, lock := range d {
		if errors.Is(err, ErrUncertain) {
			lock.lose("the client may have deleted its entry")
		}
		lock.deletions.Add(-1)
		lock.left()
	}
}
