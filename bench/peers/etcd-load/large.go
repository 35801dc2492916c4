package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// These match large/plan.ts and workers/large-client.ts.
const (
	mib             = 1 << 20
	keysPerRange    = 1000
	largeValues     = 128
	historyKeys     = 50
	historyWrites   = 101 * historyKeys
	overwrites      = 5000
	mixer           = 7919
	loadBatchKeys   = 100
	loadConcurrency = 8
	missedShare     = 0.03
)

// largeJob is the LargeJob of large/plan.ts, with its progress.
type largeJob struct {
	Kind                                 string
	Keys, ValueBytes, Concurrency, Calls int
	Revision, DurationMs, LimitMs        int64

	etcd                     *client
	value, largeValue        string
	completed, failed, bytes atomic.Int64
	lastError                atomic.Value
}

// inLoops calls call with 0, 1, 2 and so on, from several loops.
func inLoops(loops int, isWanted func(int) bool, call func(int)) {
	var next atomic.Int64
	var running sync.WaitGroup
	running.Add(loops)
	for loop := 0; loop < loops; loop++ {
		go func() {
			defer running.Done()
			for number := int(next.Add(1) - 1); isWanted(number); number = int(next.Add(1) - 1) {
				call(number)
			}
		}()
	}
	running.Wait()
}

// keyAt returns the key that the load writes at this position.
func (j *largeJob) keyAt(position int) string {
	ranges := j.Keys / keysPerRange
	return fmt.Sprintf("data/%d/%d", position%ranges, position/ranges*mixer%keysPerRange)
}

func (j *largeJob) load(ctx context.Context) {
	for number := 0; number < largeValues; number++ {
		must(j.etcd.Put(ctx, fmt.Sprint("large/", number), j.largeValue))
	}
	inLoops(loadConcurrency, func(slice int) bool { return slice < historyWrites }, func(slice int) {
		var puts []op
		end := (slice + 1) * j.Keys / historyWrites
		for at := slice * j.Keys / historyWrites; at < end; at++ {
			puts = append(puts, opPut(j.keyAt(at), j.value))
			if len(puts) == loadBatchKeys || len(puts) == mib/j.ValueBytes || at == end-1 {
				must(j.etcd.Do(ctx, opTxn(nil, puts, nil)))
				puts = nil
			}
		}
		must(j.etcd.Put(ctx, fmt.Sprint("history/", slice%historyKeys), j.value))
	})
	inLoops(loadConcurrency, func(number int) bool { return number < overwrites }, func(number int) {
		must(j.etcd.Put(ctx, j.keyAt(number*mixer%overwrites*(j.Keys/overwrites)), j.value))
	})
}

// read checks that a get returns count times this value, and returns the revision of the first key.
func (j *largeJob) read(ctx context.Context, get op, count int, value string) (int64, error) {
	response, err := j.etcd.Do(ctx, get)
	if err != nil {
		return 0, err
	}
	pairs := response.Get().Kvs
	if len(pairs) != count {
		return 0, fmt.Errorf("received %d values instead of %d", len(pairs), count)
	}
	for _, pair := range pairs {
		if string(pair.Value) != value {
			return 0, errors.New("a value is wrong")
		}
		j.bytes.Add(int64(len(value)))
	}
	return pairs[0].ModRevision, nil
}

// history reads one version at a time, because etcd has no call for the history of a key.
func (j *largeJob) history(ctx context.Context, key string) (err error) {
	revision := j.Revision
	for version := 0; version < historyWrites/historyKeys && err == nil; version++ {
		revision, err = j.read(ctx, opGet(key, withRev(revision-1)), 1, j.value)
	}
	return err
}

func (j *largeJob) watch(ctx context.Context) error {
	from := int64(float64(j.Revision-overwrites) * (1 - missedShare))
	for response := range j.etcd.Watch(ctx, "data/", withPrefix(), withRev(from)) {
		for _, event := range response.Events {
			j.bytes.Add(int64(len(event.Kv.Value)))
			if event.Kv.ModRevision == j.Revision {
				return nil
			}
		}
	}
	return errors.New("the watch has ended")
}

func (j *largeJob) transact(ctx context.Context) error {
	isUnchanged := compare(storedValue(j.keyAt(rand.Intn(j.Keys))), "=", j.value)
	response, err := j.etcd.Txn(ctx).If(isUnchanged).Then(opPut("compared", "")).Commit()
	if err == nil && !response.Succeeded {
		return errors.New("a comparison has failed")
	}
	return err
}

// Write counts and discards the bytes of a backup.
func (j *largeJob) Write(chunk []byte) (int, error) {
	j.bytes.Add(int64(len(chunk)))
	return len(chunk), nil
}

func (j *largeJob) call(ctx context.Context, number int) (err error) {
	switch j.Kind {
	case "load":
		j.load(ctx)
	case "ranges":
		prefix := fmt.Sprintf("data/%d/", rand.Intn(j.Keys/keysPerRange))
		_, err = j.read(ctx, opGet(prefix, withPrefix()), keysPerRange, j.value)
	case "history":
		err = j.history(ctx, fmt.Sprint("history/", number))
	case "watch":
		err = j.watch(ctx)
	case "gets":
		_, err = j.read(ctx, opGet(j.keyAt(rand.Intn(j.Keys))), 1, j.value)
	case "large-gets":
		_, err = j.read(ctx, opGet(fmt.Sprint("large/", number*mixer%largeValues)), 1, j.largeValue)
	case "transactions":
		err = j.transact(ctx)
	case "backup":
		_, err = io.Copy(j, must(j.etcd.Snapshot(ctx)))
	default:
		panic("unknown job " + j.Kind)
	}
	return err
}

// runLarge runs the job in its last argument, and returns a LargeResult.
func runLarge(ctx context.Context, s settings) (any, error) {
	j := &largeJob{etcd: must(connect(s.endpoints[0])), largeValue: strings.Repeat("v", mib)}
	must(0, json.Unmarshal([]byte(os.Args[len(os.Args)-1]), j))
	j.value = j.largeValue[:j.ValueBytes]
	j.lastError.Store("")
	// With a fixed seed, a job would read the keys that the previous job has brought into the page cache.
	rand.Seed(time.Now().UnixNano())
	waitForStart()
	start := time.Now()
	ctx, cancel := context.WithTimeout(ctx, time.Duration(j.LimitMs)*time.Millisecond)
	defer cancel()
	isWanted := func(number int) bool {
		return number < j.Calls && time.Since(start).Milliseconds() < j.DurationMs
	}
	inLoops(j.Concurrency, isWanted, func(number int) {
		if err := j.call(ctx, number); err == nil {
			j.completed.Add(1)
		} else if ctx.Err() == nil {
			j.failed.Add(1)
			j.lastError.Store(err.Error())
		}
	})
	return map[string]any{
		"completed":  j.completed.Load(),
		"failed":     j.failed.Load(),
		"lastError":  j.lastError.Load(),
		"bytes":      j.bytes.Load(),
		"seconds":    time.Since(start).Seconds(),
		"isFinished": ctx.Err() == nil,
	}, nil
}
