package kv

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
)

// invalidValue is a stored value that the codec of a cache rejects.
type invalidValue struct {
	pair Pair
	err  error
}

// decodeError returns the reason why the codec rejects a stored value, or nil. A panic counts as a rejection, because
// the application cannot recover it in the cache's goroutine.
func (n *Namespace[T]) decodeError(pair Pair) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			err = fmt.Errorf("%w: the value of %q cannot be decoded: the codec has panicked: %v", ErrUndecodable, pair.Key, reason)
		}
	}()
	_, err = n.item(pair).Value()
	return err
}

// cacheReports passes the errors of a running cache to CacheOptions.OnError, or logs them.
type cacheReports struct {
	onError func(error)

	mu        sync.Mutex
	callbacks callbackQueue
}

// invalid reports the invalid values of a load or a response.
func (r *cacheReports) invalid(values []invalidValue) {
	if r.onError != nil {
		for _, value := range values {
			r.call(value.err)
		}
	} else if len(values) > 0 {
		// The codec's message is left out, because it may quote a secret.
		slog.Warn("a Sundial cache cannot decode a value, and keeps the last valid value if it has one. Correct the value; OnError receives the reason",
			"key", string(values[0].pair.Key), "count", len(values))
	}
}

// ended reports the error that has ended the cache, unless the cache or its client was closed.
func (r *cacheReports) ended(err error) {
	switch {
	case errors.Is(err, ErrClosed):
	case r.onError != nil:
		r.call(err)
	default:
		slog.Warn("a Sundial cache has stopped following the store", "error", err)
	}
}

func (r *cacheReports) call(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.callbacks.add(r.onError, err)
}
