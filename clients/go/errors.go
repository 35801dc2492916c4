package kv

import (
	"cmp"
	"fmt"
	"strings"

	wire "sundial.example/kv/gen/kv"
)

// Code says why a call has failed, for errors.Is. It is the same in the clients of all languages.
// A call that fails has written nothing, unless its error is ErrUncertain.
type Code string

func (c Code) Error() string { return string(c) }

const (
	ErrNotFound       Code = "NOT_FOUND"
	ErrConflict       Code = "CONFLICT"    // a condition does not hold (see ConflictError), or a lock is taken
	ErrUnavailable    Code = "UNAVAILABLE" // no server answered in time, or none has a majority
	ErrUncertain      Code = "UNCERTAIN"   // the write was sent and no answer came
	ErrDenied         Code = "DENIED"
	ErrClosed         Code = "CLOSED"
	ErrLost           Code = "GONE" // a lock or a lease can no longer be relied on
	ErrInvalid        Code = "INVALID"
	ErrTooLarge       Code = "TOO_LARGE"
	ErrNoSpace        Code = "NO_SPACE"
	ErrCompacted      Code = "COMPACTED"
	ErrFutureRevision Code = "FUTURE_REVISION"
	ErrOtherCluster   Code = "OTHER_CLUSTER" // such as one that was restored from a backup; make a new client
)

// ConflictError is the ErrConflict of a write.
type ConflictError struct {
	// ModRevision is that of the key now, for a put or delete; 0: there is no such key.
	ModRevision uint64
	// Failed has the index of the first check that does not hold, for each branch of a transaction.
	Failed []uint32
}

func (e *ConflictError) Unwrap() error { return ErrConflict }

func (e *ConflictError) Error() string {
	if e.Failed != nil {
		return "CONFLICT: the checks failed in every branch of the transaction"
	}
	return fmt.Sprintf("CONFLICT: the key has revision %d", e.ModRevision)
}

// answer is what the results of all procedures have in common.
type answer struct {
	cluster uint64
	status  wire.KvStatus
	message string
}

func (a answer) err() error {
	if a.status == wire.KV_OK {
		return nil
	}
	code := Code(strings.TrimPrefix(a.status.String(), "KV_"))
	// KV_GET is older than the status.
	if strings.HasPrefix(a.message, "history was compacted") {
		code = ErrCompacted
	}
	return fmt.Errorf("%w: %s", code, cmp.Or(a.message, "the server rejected the request"))
}

func answerOf(res any) answer {
	switch r := res.(type) {
	case *wire.KvPutRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvGetRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvDeleteRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvListRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvTxnRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvWatchRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvLockRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvLeaseGrantRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvLeaseRenewRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	case *wire.KvLeaseRevokeRes:
		return answer{r.Header.Cluster, r.Result.Status, r.Result.Message}
	}
	panic("kv: answerOf lacks a procedure")
}
