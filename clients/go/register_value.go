package kv

import (
	"slices"
	"sync"
)

// latestValue is the value that a registration puts: the newest value whose change has succeeded or is under way
// (rule 14.4).
type latestValue struct {
	mu sync.Mutex
	// entries holds the newest accepted value, followed by the values of later changes that are under way.
	entries []*[]byte
}

func (v *latestValue) current() *[]byte {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.entries[len(v.entries)-1]
}

// change makes value the current value, and withdraws it if write fails.
func (v *latestValue) change(value []byte, write func() error) error {
	v.mu.Lock()
	v.entries = append(v.entries, &value)
	v.mu.Unlock()
	err := write()
	v.mu.Lock()
	defer v.mu.Unlock()
	switch at := slices.Index(v.entries, &value); {
	case at < 0:
		// A later change has already succeeded.
	case err != nil:
		v.entries = slices.Delete(v.entries, at, at+1)
	default:
		v.entries = slices.Delete(v.entries, 0, at)
	}
	return err
}
