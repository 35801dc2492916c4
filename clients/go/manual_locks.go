package kv

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"slices"
	"sync"
)

// notReleased is why a lock is lost if Shutdown has stopped waiting for its release.
const notReleased = "it was not released before the shutdown ended"

// manualLocks tracks the locks of Client.Lock. Each is in use until the application releases it (rule 8.5).
type manualLocks struct {
	mu sync.Mutex
	// locks also has the locks whose release is in progress.
	locks map[*kept]struct{}
}

func (m *manualLocks) add(lock *kept) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.locks == nil {
		m.locks = map[*kept]struct{}{}
	}
	m.locks[lock] = struct{}{}
	context.AfterFunc(lock.ctx, func() {
		lock.awaitEnd()
		m.mu.Lock()
		defer m.mu.Unlock()
		delete(m.locks, lock)
	})
}

func (m *manualLocks) all() []*kept {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.Collect(maps.Keys(m.locks))
}

// held returns the locks that are neither released nor lost.
func (m *manualLocks) held() []*kept {
	return slices.DeleteFunc(m.all(), func(lock *kept) bool { return lock.ctx.Err() != nil })
}

// awaitReleases ends the contexts of the locks, and waits until each lock is released or lost. It returns an error for
// those that were abandoned.
func (m *manualLocks) awaitReleases() error {
	locks := m.all()
	for _, lock := range locks {
		lock.interrupt(lock.shutdownCause())
	}
	var failures []error
	for _, lock := range locks {
		lock.awaitEnd()
		if lost, _ := context.Cause(lock.ctx).(*lostError); lost != nil && lost.why == notReleased {
			failures = append(failures, lost)
		}
	}
	return errors.Join(failures...)
}

// abandon stops renewing the locks that are still held, so that they expire.
func (m *manualLocks) abandon() {
	for _, lock := range m.held() {
		slog.Warn("a lock was not released before the shutdown ended, so it expires after its TTL; "+
			"release it before the shutdown, or when its context ends", "lock", lock.what)
		lock.lose(notReleased)
	}
}
