package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"strings"
	"sync"
	"time"
)

// These match aged/plan.ts and workers/aged-client.ts.
const (
	agedWriters     = 64
	agedBulkWriters = 4
)

// agedJob is the AgedJob of aged/plan.ts, with its progress. Its pattern is always "overwrite".
type agedJob struct {
	Kind                                            string
	Keys, ValueBytes, BatchKeys, WarmUpMs, SteadyMs int

	etcd        *client
	value       string
	lock        sync.Mutex
	latenciesMs []float64
	failed      int
	lastError   string
}

func agedKey(number int) string {
	return fmt.Sprint("aged/", number)
}

// batch returns a transaction of puts. etcd rejects it unless the keys are distinct.
func (j *agedJob) batch(number int) op {
	chosen := map[int]bool{}
	var puts []op
	for len(puts) < j.BatchKeys {
		key := rand.Intn(j.Keys)
		if j.Kind == "seed" {
			key = number*j.BatchKeys + len(puts)
		}
		if !chosen[key] {
			chosen[key] = true
			puts = append(puts, opPut(agedKey(key), j.value))
		}
	}
	return opTxn(nil, puts, nil)
}

// attempt makes a call, and notes its latency from the time at which it was due.
func (j *agedJob) attempt(ctx context.Context, due time.Time, call op) {
	_, err := j.etcd.Do(ctx, call)
	latencyMs := time.Since(due).Seconds() * 1000
	j.lock.Lock()
	defer j.lock.Unlock()
	j.latenciesMs = append(j.latenciesMs, latencyMs)
	if err != nil {
		j.failed++
		j.lastError = err.Error()
	}
}

func (j *agedJob) callSteadily(ctx context.Context, ms int) {
	var running sync.WaitGroup
	first := time.Now()
	for number := 0; number < ms; number++ {
		due := first.Add(time.Duration(number) * time.Millisecond)
		call := opGet(agedKey(rand.Intn(j.Keys)))
		if number%2 == 0 {
			call = opPut(agedKey(rand.Intn(j.Keys)), j.value)
		}
		sleepUntil(due)
		running.Add(1)
		go func() {
			defer running.Done()
			j.attempt(ctx, due, call)
		}()
	}
	running.Wait()
}

// runAged runs the job in its last argument, and returns an AgedResult.
func runAged(ctx context.Context, s settings) (any, error) {
	j := &agedJob{etcd: must(connect(s.endpoints[0]))}
	must(0, json.Unmarshal([]byte(os.Args[len(os.Args)-1]), j))
	j.value = strings.Repeat("v", j.ValueBytes)
	ended := waitForStart()
	hasInput := func(int) bool {
		select {
		case <-ended:
			return false
		default:
			return true
		}
	}
	putBatch := func(number int) { j.attempt(ctx, time.Now(), j.batch(number)) }
	start := time.Now()
	switch j.Kind {
	case "seed":
		inLoops(agedBulkWriters, func(number int) bool { return number*j.BatchKeys < j.Keys }, putBatch)
	case "bulk":
		inLoops(agedBulkWriters, hasInput, putBatch)
	case "writers":
		inLoops(agedWriters, hasInput, func(int) {
			j.attempt(ctx, time.Now(), opPut(agedKey(rand.Intn(j.Keys)), j.value))
		})
	case "steady":
		j.callSteadily(ctx, j.WarmUpMs)
		j.latenciesMs = nil
		j.callSteadily(ctx, j.SteadyMs)
	}
	seconds := time.Since(start).Seconds()
	calls := len(j.latenciesMs)
	if calls == 0 {
		return nil, fmt.Errorf("the job %q made no call", j.Kind)
	}
	sort.Float64s(j.latenciesMs)
	return map[string]any{
		"nextNumber": 0,
		"completed":  calls - j.failed,
		"failed":     j.failed,
		"lastError":  j.lastError,
		"seconds":    seconds,
		"medianMs":   j.latenciesMs[calls/2],
		"p99Ms":      j.latenciesMs[calls*99/100],
		"p999Ms":     j.latenciesMs[calls*999/1000],
		"slowestMs":  j.latenciesMs[calls-1],
	}, nil
}
