package kv

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// maxRejectedPause is the longest pause between the attempts of a job that the servers reject.
const maxRejectedPause = 2 * time.Second

var (
	endsJob = []error{ErrClosed, ErrOtherCluster, ErrFutureRevision, ErrOutOfLimits, ErrTooLarge}
	// The job itself acts on these responses.
	jobResults = []error{ErrConflict, ErrLost, ErrCompacted, ErrNoSpace}
)

// job is a cache, registration or candidacy, as the retry loop retryWhile sees it (section 19). It travels in the
// context of its requests. A nil job, which all other requests have, retries nothing.
type job struct {
	// waitsForCluster means that the job outlasts an outage even before its first success.
	waitsForCluster bool
	// hasSucceeded is set once the cache has been loaded, the key has been put, or the candidate has joined the queue.
	hasSucceeded atomic.Bool
	// denial is the reason why the servers deny or refuse the job's requests, until a request succeeds again.
	denial atomic.Pointer[error]
}

type jobKey struct{}

func withJob(ctx context.Context, j *job) context.Context { return context.WithValue(ctx, jobKey{}, j) }

func jobOf(ctx context.Context) *job {
	j, _ := ctx.Value(jobKey{}).(*job)
	return j
}

// retries reports whether the job repeats a request that has failed with err.
func (j *job) retries(err error) bool {
	if j == nil || err == nil {
		return false
	}
	if !j.hasSucceeded.Load() {
		return j.waitsForCluster && isOutage(err)
	}
	return errors.As(err, new(Code)) && !isAnyOf(err, endsJob) && !isAnyOf(err, jobResults)
}

// retryAsJob repeats a request only if the job in ctx retries its error.
func retryAsJob[T any](ctx context.Context, c *Client, ask func() (T, error)) (T, error) {
	return retryWhile(ctx, c, func(error) bool { return false }, ask)
}
