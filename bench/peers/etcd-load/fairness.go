package main

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// These match workers/fairness-client.ts and the defaults of KvClient.
const (
	quietInterval     = 10 * time.Millisecond
	quietTTLSeconds   = 5
	jobCallTimeout    = 10 * time.Second
	retryPause        = 100 * time.Millisecond
	watchedWritePause = 500 * time.Millisecond
)

// job is the Job of harness/fairness-client.ts, with its progress.
type job struct {
	Kind                                         string
	Concurrency, Keys, ValueBytes, WatchedRanges int

	etcd              *client
	value             string
	completed, failed atomic.Int64
}

type jobResult struct {
	Completed   int64     `json:"completed"`
	Failed      int64     `json:"failed"`
	LatenciesMs []float64 `json:"latenciesMs"`
	Elections   uint64    `json:"elections"`
	LostLock    bool      `json:"lostLock"`
}

func jobKey(prefix string, number int) string {
	return fmt.Sprintf("%s/%08d", prefix, number)
}

// waitForStart returns a channel that is closed when the job must end.
func waitForStart() <-chan struct{} {
	fmt.Println("ready")
	must(os.Stdin.Read(make([]byte, 1)))
	ended := make(chan struct{})
	go func() {
		must(io.ReadAll(os.Stdin))
		close(ended)
	}()
	return ended
}

func (j *job) count(err error) bool {
	if err == nil {
		j.completed.Add(1)
	} else {
		j.failed.Add(1)
	}
	return err == nil
}

func (j *job) do(ctx context.Context, operation op) error {
	ctx, cancel := context.WithTimeout(ctx, jobCallTimeout)
	defer cancel()
	_, err := j.etcd.Do(ctx, operation)
	return err
}

func (j *job) runQuiet(ctx context.Context, endpoint string) jobResult {
	lock := newMutex(must(newSession(j.etcd, withTTL(quietTTLSeconds))), fmt.Sprint("quiet-lock-", os.Getpid()))
	must(0, lock.Lock(ctx))
	firstTerm := must(j.etcd.Status(ctx, endpoint)).RaftTerm
	operations := []op{opPut("quiet", j.value), opGet("quiet")}
	var result jobResult
	var resultMutex sync.Mutex
	var calls sync.WaitGroup
	call := func(number int, start time.Time) {
		defer calls.Done()
		j.count(j.do(ctx, operations[number%2]))
		resultMutex.Lock()
		defer resultMutex.Unlock()
		for len(result.LatenciesMs) <= number {
			result.LatenciesMs = append(result.LatenciesMs, 0)
		}
		result.LatenciesMs[number] = time.Since(start).Seconds() * 1000
	}
	ended := waitForStart()
	ticks := time.Tick(quietInterval)
	began := time.Now()
	for number := 0; ; {
		select {
		case <-ticks:
			// A late tick must not lower the rate.
			for ; time.Duration(number)*quietInterval < time.Since(began); number++ {
				calls.Add(1)
				go call(number, time.Now())
			}
		case <-ended:
			calls.Wait()
			result.Elections = must(j.etcd.Status(ctx, endpoint)).RaftTerm - firstTerm
			result.LostLock = must(j.etcd.Get(ctx, lock.Key())).Count == 0
			return result
		}
	}
}

func (j *job) lockAndRelease(ctx context.Context) error {
	owner, err := newSession(j.etcd)
	if err != nil {
		return err
	}
	// Closing the session revokes its lease, which releases the lock.
	defer owner.Close()
	return newMutex(owner, "heavy-lock").Lock(ctx)
}

func (j *job) prepareHeavy(ctx context.Context) func() error {
	var puts []op
	for number := 0; number < j.Keys; number++ {
		puts = append(puts, opPut(jobKey("heavy", number), j.value))
	}
	writeAllKeys := func() error { return j.do(ctx, opTxn(nil, puts, nil)) }
	switch j.Kind {
	case "ranges":
		must(0, writeAllKeys())
		return func() error { return j.do(ctx, opGet("heavy/", withPrefix())) }
	case "listings":
		for _, put := range puts {
			must(0, j.do(ctx, put))
		}
		return func() error { return j.do(ctx, opGet("heavy/", withPrefix(), withKeysOnly())) }
	case "watches":
		must(0, writeAllKeys())
		for number := 0; number < j.WatchedRanges; number++ {
			key := jobKey("watched", number)
			j.etcd.Watch(ctx, key+"a", withRange(key+"m"))
		}
		return func() error {
			time.Sleep(watchedWritePause)
			return writeAllKeys()
		}
	case "waiters":
		return func() error { return j.lockAndRelease(ctx) }
	default:
		return writeAllKeys
	}
}

func (j *job) runHeavy(ctx context.Context) {
	operation := j.prepareHeavy(ctx)
	ended := waitForStart()
	for loop := 0; loop < j.Concurrency; loop++ {
		go func() {
			for {
				if !j.count(operation()) {
					time.Sleep(retryPause)
				}
			}
		}()
	}
	<-ended
}

// runFairness runs the job in its last argument, as prepareClient of harness/fairness-client.ts expects.
func runFairness(ctx context.Context, s settings) (any, error) {
	j := &job{etcd: must(connect(s.endpoints[0]))}
	must(0, json.Unmarshal([]byte(os.Args[len(os.Args)-1]), j))
	j.value = newValue(j.ValueBytes)
	var result jobResult
	if j.Kind == "quiet" {
		result = j.runQuiet(ctx, s.endpoints[0])
	} else {
		j.runHeavy(ctx)
	}
	result.Completed = j.completed.Load()
	result.Failed = j.failed.Load()
	return result, nil
}
