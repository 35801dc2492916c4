package kv

import (
	"context"
	"errors"
	"testing"
	"time"
)

func TestAQueuedCallIsReportedOnceWhetherOrNotItGetsASlot(t *testing.T) {
	for _, getsSlot := range []bool{false, true} {
		var client *Client
		var results []CallResult
		onCall := func(context.Context, Call) func(CallResult) {
			if getsSlot {
				client.slots.release(0)
			}
			return func(result CallResult) { results = append(results, result) }
		}
		client, err := New(Config{Servers: []string{"unix:" + t.TempDir() + "/unused"}, Timeout: 50 * time.Millisecond, OnCall: onCall})
		if err != nil {
			t.Fatal(err)
		}
		client.slots.taken = maxCallsInFlight
		client.Put(context.Background(), "k", nil)
		client.Close()
		if len(results) != 1 || results[0].Outcome != "UNAVAILABLE" || results[0].Queued > results[0].Duration {
			t.Fatal(results)
		}
		if !getsSlot && (results[0].Attempts != 0 || results[0].Queued == 0) {
			t.Fatal(results)
		}
	}
}

func TestALockThatIsCanceledBehindOtherLockRequestsIsReported(t *testing.T) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var reports []string
	onCall := func(_ context.Context, call Call) func(CallResult) {
		cancel()
		return func(result CallResult) { reports = append(reports, call.Operation+" "+result.Outcome) }
	}
	client, err := New(Config{Servers: []string{"unix:" + t.TempDir() + "/unused"}, OnCall: onCall})
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	for range maxJoinsInFlight {
		client.joins <- struct{}{}
	}
	client.Lock(ctx, "l", LockOptions{})
	if len(reports) != 1 || reports[0] != "wait ABORTED" {
		t.Fatal(reports)
	}
}

func TestAHeldContextHasOnlyTheApplicationsValuesOfItsCaller(t *testing.T) {
	type spanKey struct{}
	client, err := New(Config{Servers: []string{"unix:" + t.TempDir() + "/unused"}})
	if err != nil {
		t.Fatal(err)
	}
	caller, cancel := context.WithCancel(context.WithValue(context.Background(), spanKey{}, "parent"))
	ctx := client.keep(withJob(withoutAdmission(caller), &job{}), "a lock", now(), time.Hour, nil, nil).Context()
	if cancel(); ctx.Err() != nil || ctx.Value(spanKey{}) != "parent" {
		t.Fatal(ctx.Err(), ctx.Value(spanKey{}))
	}
	if jobOf(ctx) != nil || ctx.Value(operationKey{}) != nil {
		t.Fatal("calls with the context would belong to the acquisition")
	}
	if client.Close(); ctx.Err() == nil || !errors.Is(context.Cause(ctx), ErrLost) {
		t.Fatal(context.Cause(ctx))
	}
}

func TestDebugPatternsSelectTheCallLog(t *testing.T) {
	for patterns, want := range map[string]bool{
		"": false, "1": false, "sundial:kv:*": false, "-sundial:client:*,*": false, "*": true, "other sundial:*": true,
	} {
		if t.Setenv("DEBUG", patterns); isCallLogEnabled() != want {
			t.Errorf("DEBUG=%q: want %v", patterns, want)
		}
	}
}
