package kv

import (
	"context"
	"errors"
	"runtime/debug"
	"sync"
	"time"
)

// waitOperation is the operation of a wait outside the call queue.
const waitOperation = "wait"

// Call describes a procedure call to Config.OnCall. A method can make several calls: a put with a TTL makes
// "lease_grant" and "txn", and a scan makes one call for each page.
type Call struct {
	// Operation is the procedure's name in lower case, such as "put", "txn" or "lease_renew". It is "wait" for a wait
	// between such calls, as for an update's turn or, with Config.ReportLockWaits, for a lock that is not free.
	Operation string
	// Background is true for polls, and for calls that the client makes automatically, such as renewals.
	Background bool
}

// CallResult describes how a call has ended, after all its attempts.
type CallResult struct {
	// Outcome is "OK", a Code such as "NOT_FOUND" or "UNAVAILABLE", or "ABORTED" if the call was canceled.
	Outcome string
	// Server is the address of the last attempt, or empty if there was no attempt.
	Server string
	// Attempts includes the attempts that could not connect.
	Attempts int
	// Queued is how long the call has waited in the client for earlier calls.
	Queued time.Duration
	// Duration is the total time, including Queued.
	Duration time.Duration
}

// callHooks reports a client's calls (section 20). It is nil if nothing listens.
type callHooks struct {
	onCall    func(context.Context, Call) func(CallResult)
	isLogging bool
	panics    rateLimitedWarning
}

func newCallHooks(config Config) *callHooks {
	isLogging := isCallLogEnabled()
	if config.OnCall == nil && !isLogging {
		return nil
	}
	return &callHooks{onCall: config.OnCall, isLogging: isLogging}
}

// callReport collects the result of a call whose start has been reported.
type callReport struct {
	hooks *callHooks
	call  Call
	began time.Time
	onEnd func(CallResult)

	// mu guards result, because the request for a lock can make attempts after its caller has left.
	mu     sync.Mutex
	result CallResult
}

type backgroundKey struct{}

// inBackground marks the calls that use the returned context as background calls.
func inBackground(ctx context.Context) context.Context {
	return context.WithValue(ctx, backgroundKey{}, true)
}

// start reports the start of a call, unless that was done when the call entered the queue.
func (h *callHooks) start(ctx context.Context, name string) (report *callReport) {
	if admitted, ok := ctx.Value(operationKey{}).(*operation); ok && admitted.queuedCall != nil {
		report = admitted.queuedCall
		admitted.queuedCall = nil
		return report
	}
	return h.newReport(ctx, name)
}

// reportWait runs a wait behind the client's other work, and reports it as a call of its own (rule 20.4). h may be nil.
func (h *callHooks) reportWait(ctx context.Context, wait func() error) error {
	report := h.newReport(ctx, waitOperation)
	err := wait()
	report.end(err)
	return err
}

// takeSlot adds an element to slots, unless ctx ends first. It reports any wait. h may be nil.
func (h *callHooks) takeSlot(ctx context.Context, slots chan<- struct{}) error {
	select {
	case slots <- struct{}{}:
		return nil
	default:
	}
	return h.reportWait(ctx, func() error {
		select {
		case slots <- struct{}{}:
			return nil
		case <-ctx.Done():
			return contextError(ctx)
		}
	})
}

// newReport reports the start of a call. It returns nil if h is nil.
func (h *callHooks) newReport(ctx context.Context, name string) (report *callReport) {
	if h == nil {
		return nil
	}
	isPoll := name == procWatch.name || name == procLockWait.name
	report = &callReport{hooks: h, began: time.Now()}
	report.call = Call{Operation: name, Background: isPoll || ctx.Value(backgroundKey{}) != nil}
	if h.onCall != nil {
		defer h.logPanic()
		report.onEnd = h.onCall(ctx, report.call)
	}
	return report
}

func (r *callReport) noteAttempt(server string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.result.Attempts++
	r.result.Server = server
}

// end reports the end of the call. r may be nil.
func (r *callReport) end(err error) {
	if r == nil {
		return
	}
	r.mu.Lock()
	result := r.result
	r.mu.Unlock()
	result.Duration = time.Since(r.began)
	if r.call.Operation == waitOperation {
		result.Queued = result.Duration
	}
	result.Outcome = outcomeOf(err)
	if r.hooks.isLogging {
		logCall(r.call, result)
	}
	if r.onEnd != nil {
		defer r.hooks.logPanic()
		r.onEnd(result)
	}
}

func (h *callHooks) logPanic() {
	if reason := recover(); reason != nil {
		h.panics.log("the call hook of the Sundial client has panicked", "panic", reason, "stack", string(debug.Stack()))
	}
}

func outcomeOf(err error) string {
	if err == nil {
		return "OK"
	}
	if errors.Is(err, context.Canceled) && !errors.Is(err, ErrUncertain) {
		return "ABORTED"
	}
	// Only an expired deadline has no code.
	code := ErrUnavailable
	errors.As(err, &code)
	return string(code)
}
