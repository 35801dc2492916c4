package kv

import (
	"log/slog"
	"sync"
	"time"
)

const warningInterval = time.Minute

// rateLimitedWarning logs one kind of warning at most once per warningInterval.
type rateLimitedWarning struct {
	mu       sync.Mutex
	loggedAt time.Time
}

func (w *rateLimitedWarning) log(message string, attributes ...any) {
	w.mu.Lock()
	isDue := time.Since(w.loggedAt) >= warningInterval
	if isDue {
		w.loggedAt = time.Now()
	}
	w.mu.Unlock()
	if isDue {
		slog.Warn(message, attributes...)
	}
}
