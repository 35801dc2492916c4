package kv

import (
	"context"
	"errors"
	"sync"

	wire "sundial.example/kv/gen/kv"
)

// ownLocks tracks the locks that a client holds. Its deletions by key release them.
type ownLocks struct {
	mu sync.Mutex
	// held maps the key of an entry to its lock.
	held map[string]*kept
}

func newOwnLocks() *ownLocks { return &ownLocks{held: map[string]*kept{}} }

// add registers a lock for as long as it is held.
func (o *ownLocks) add(place string, lock *kept) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.held[place] = lock
	context.AfterFunc(lock.ctx, func() {
		o.mu.Lock()
		defer o.mu.Unlock()
		delete(o.held, place)
	})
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
			deletion[string(op.Key)] = lock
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
