package main

import (
	"bufio"
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// store is a connection to a peer. Its methods end the program if a call fails.
type store interface {
	put(client int, key string, value []byte)
	get(key string) []byte
	// appliedPuts returns the servers' count of the puts since the store was opened.
	appliedPuts() int64
}

// work is the Work of harness/work.ts, and how far it has come.
type work struct {
	Kind, Prefix                                   string
	Keys, ValueBytes, Clients, WarmUpMs, MeasureMs int

	value []byte
	puts  atomic.Int64
}

// workDone is the WorkDone of harness/work.ts.
type workDone struct {
	Operations int     `json:"operations"`
	Seconds    float64 `json:"seconds"`
	ValueBytes int     `json:"valueBytes"`
	P99Ms      float64 `json:"p99Ms"`
}

func (w *work) key(number int) string {
	return fmt.Sprintf("%s%08d", w.Prefix, number)
}

// serve warms up, measures once for each line of input, and then checks the writes.
func (w *work) serve(s store) {
	w.value = make([]byte, w.ValueBytes)
	must(rand.Read(w.value))
	w.runFor(s, w.WarmUpMs)
	fmt.Println("ready")
	for requests := bufio.NewScanner(os.Stdin); requests.Scan(); {
		check(json.NewEncoder(os.Stdout).Encode(w.runFor(s, w.MeasureMs)))
	}
	check(w.checkWrites(s))
}

func (w *work) runFor(s store, ms int) workDone {
	began := time.Now()
	end := began.Add(time.Duration(ms) * time.Millisecond)
	latencies := make([][]time.Duration, w.Clients)
	var clients sync.WaitGroup
	for client := range w.Clients {
		clients.Go(func() {
			for started := time.Now(); started.Before(end); started = time.Now() {
				s.put(client, w.key(int(w.puts.Add(1)-1)%w.Keys), w.value)
				latencies[client] = append(latencies[client], time.Since(started))
			}
		})
	}
	clients.Wait()
	seconds := time.Since(began).Seconds()
	all := slices.Concat(latencies...)
	return workDone{len(all), seconds, len(all) * w.ValueBytes, p99(all).Seconds() * 1000}
}

func (w *work) checkWrites(s store) error {
	acknowledged := w.puts.Load()
	if applied := s.appliedPuts(); applied != acknowledged {
		return fmt.Errorf("%d puts were acknowledged, and the store has %d", acknowledged, applied)
	}
	if acknowledged > 0 && !bytes.Equal(s.get(w.key(0)), w.value) {
		return fmt.Errorf("the key %s does not have the value that was written", w.key(0))
	}
	return nil
}

// p99 returns the 99th percentile by the nearest-rank method, or 0 if there are no values.
func p99(values []time.Duration) time.Duration {
	if len(values) == 0 {
		return 0
	}
	slices.Sort(values)
	return values[(len(values)*99+99)/100-1]
}
