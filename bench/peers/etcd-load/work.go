package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand"
	"os"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

const (
	rangePairs        = 1000
	loadedKeys        = 100
	watchersPerClient = 10
)

// work is the Work of harness/work.ts, and how far it has come.
type work struct {
	Kind, Prefix                                     string
	Keys, ValueBytes, Clients, Watchers, HistoryPuts int
	Connections, WarmUpMs, MeasureMs                 int

	etcd                               *client
	connections                        []*client
	value                              string
	next, written, valueBytes, holders atomic.Int64
	// Of each client.
	revisions []int64
	sessions  []*session
	// Puts that all watchers together have seen.
	seen     atomic.Int64
	caughtUp chan struct{}
}

type workDone struct {
	Operations int64        `json:"operations"`
	Seconds    float64      `json:"seconds"`
	ValueBytes int64        `json:"valueBytes"`
	P99Ms      float64      `json:"p99Ms,omitempty"`
	Calls      []callTiming `json:"calls,omitempty"`
}

func must[T any](result T, err error) T {
	if err != nil {
		fmt.Fprintln(os.Stderr, "etcd-load:", err)
		os.Exit(1)
	}
	return result
}

func (w *work) key(number int) string {
	return fmt.Sprintf("%s%08d", w.Prefix, number)
}

func (w *work) take() int {
	return int(w.next.Add(1)) - 1
}

func (w *work) wrote(count int) {
	w.written.Add(int64(count))
	w.valueBytes.Add(int64(count * w.ValueBytes))
}

func (w *work) read(ctx context.Context, key string, options ...opOption) {
	bytes := 0
	for _, pair := range must(w.etcd.Get(ctx, key, options...)).Kvs {
		bytes += len(pair.Value)
	}
	w.valueBytes.Add(int64(bytes))
}

func (w *work) operate(ctx context.Context, client int) error {
	var puts []op
	switch w.Kind {
	case "fill", "put", "watch", "steady":
		must(w.connections[client%len(w.connections)].Put(ctx, w.key(w.take()%w.Keys), w.value))
		w.wrote(1)
	case "get":
		w.read(ctx, w.key(rand.Intn(w.Keys)))
	case "range":
		first := rand.Intn(w.Keys - rangePairs)
		w.read(ctx, w.key(first), withRange(w.key(first+rangePairs)))
	case "txn":
		for i := 0; i < 3; i++ {
			puts = append(puts, opPut(w.key(3*client+i), w.value))
		}
		check := compare(modRevision(w.key(3*client)), "=", w.revisions[client])
		answer := must(w.etcd.Txn(ctx).If(check).Then(puts...).Commit())
		if !answer.Succeeded {
			return errors.New("the check of a transaction has failed")
		}
		w.revisions[client] = answer.Header.Revision
	case "load", "bulk":
		for i := 0; i < loadedKeys; i++ {
			puts = append(puts, opPut(w.key(w.take()), w.value))
		}
		must(w.etcd.Txn(ctx).Then(puts...).Commit())
	case "lock":
		mutex := newMutex(w.sessions[client], w.Prefix)
		if err := mutex.Lock(ctx); err != nil {
			return err
		}
		if w.holders.Add(1) > 1 {
			return errors.New("two clients hold the lock")
		}
		w.holders.Add(-1)
		return mutex.Unlock(ctx)
	}
	w.wrote(len(puts))
	return nil
}

func (w *work) startWatchers(ctx context.Context, endpoint string) {
	var c *client
	for i := 0; i < w.Watchers; i++ {
		if i%watchersPerClient == 0 {
			c = must(connect(endpoint))
		}
		answers := c.Watch(ctx, w.Prefix, withPrefix(), withCreatedNotify())
		<-answers
		go func() {
			for answer := range answers {
				must(0, answer.Err())
				for _, event := range answer.Events {
					w.valueBytes.Add(int64(len(event.Kv.Value)))
				}
				w.seen.Add(int64(len(answer.Events)))
				select {
				case w.caughtUp <- struct{}{}:
				default:
				}
			}
		}()
	}
}

// compact does once a second what Sundial's leader does for its budget.
func (w *work) compact(ctx context.Context) {
	compacted := int64(0)
	for range time.Tick(time.Second) {
		goal := must(w.etcd.Get(ctx, "none")).Header.Revision - int64(w.HistoryPuts)
		if goal > compacted {
			must(w.etcd.Compact(ctx, goal))
			compacted = goal
		}
	}
}

func (w *work) run(ctx context.Context, goesOn func() bool) workDone {
	began := time.Now()
	latencies := make([][]float64, w.Clients)
	var all sync.WaitGroup
	w.valueBytes.Store(0)
	for client := 0; client < w.Clients; client++ {
		all.Add(1)
		go func(client int) {
			defer all.Done()
			for goesOn() {
				started := time.Now()
				must(0, w.operate(ctx, client))
				latencies[client] = append(latencies[client], time.Since(started).Seconds()*1000)
			}
		}(client)
	}
	all.Wait()
	for w.seen.Load() < w.written.Load()*int64(w.Watchers) {
		<-w.caughtUp
	}
	done := workDone{Seconds: time.Since(began).Seconds(), ValueBytes: w.valueBytes.Load()}
	var latenciesMs []float64
	for _, ofClient := range latencies {
		latenciesMs = append(latenciesMs, ofClient...)
	}
	done.Operations = int64(len(latenciesMs))
	done.P99Ms = p99(latenciesMs)
	return done
}

// p99 returns the 99th percentile by the nearest-rank method, or 0 if there are no values.
func p99(values []float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sort.Float64s(values)
	return values[(len(values)*99+99)/100-1]
}

func (w *work) runFor(ctx context.Context, ms int) workDone {
	end := time.Now().Add(time.Duration(ms) * time.Millisecond)
	if w.Kind == "steady" {
		return w.runSteadily(ctx, ms)
	}
	if w.Kind == "fill" || w.Kind == "bulk" {
		return w.run(ctx, func() bool { return int(w.next.Load()) < w.Keys })
	}
	return w.run(ctx, func() bool { return time.Now().Before(end) })
}

// runWork does the work that its last argument describes, as WorkClient of harness/work.ts expects.
func runWork(ctx context.Context, s settings) (any, error) {
	w := &work{etcd: must(connect(s.endpoints[0])), caughtUp: make(chan struct{}, 1)}
	must(0, json.Unmarshal([]byte(os.Args[len(os.Args)-1]), w))
	w.connections = []*client{w.etcd}
	for i := 1; i < w.Connections; i++ {
		w.connections = append(w.connections, must(connect(s.endpoints[i%len(s.endpoints)])))
	}
	w.value = newValue(w.ValueBytes)
	w.revisions = make([]int64, w.Clients)
	for w.Kind == "lock" && len(w.sessions) < w.Clients {
		w.sessions = append(w.sessions, must(newSession(w.etcd)))
	}
	w.startWatchers(ctx, s.endpoints[0])
	if w.HistoryPuts > 0 {
		go w.compact(ctx)
		w.run(ctx, func() bool { return int(w.next.Load()) < w.HistoryPuts*3/2 })
	}
	if w.Kind == "steady" {
		w.run(ctx, func() bool { return int(w.next.Load()) < w.Keys })
	}
	w.runFor(ctx, w.WarmUpMs)
	fmt.Println("ready")
	for requests := bufio.NewScanner(os.Stdin); requests.Scan(); {
		must(0, json.NewEncoder(os.Stdout).Encode(w.runFor(ctx, w.MeasureMs)))
	}
	if w.written.Load() == 0 {
		return nil, nil
	}
	versions := int64(0)
	for _, pair := range must(w.etcd.Get(ctx, w.Prefix, withPrefix(), withKeysOnly())).Kvs {
		versions += pair.Version
	}
	if versions != w.written.Load() {
		return nil, fmt.Errorf("%d puts were acknowledged, and the keys have %d", w.written.Load(), versions)
	}
	return nil, nil
}
