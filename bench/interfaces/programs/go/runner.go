package main

import (
	"bufio"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"time"
)

const timeout = time.Minute

// clientJob is the ClientJob of harness/interfaces-plan.ts.
type clientJob struct {
	Kind, Decoding                                 string
	Keys, ValueBytes, Callers, Watchers, MeasureMs int
}

type runner struct {
	job   clientJob
	data  data
	store store

	puts, changesSeen, holders, versions atomic.Int64
	counter                              int
	settings                             chan settings
}

// serve measures once for each line of input.
func (r *runner) serve() {
	for range r.job.Watchers {
		r.store.watch(func(key, value []byte) {
			use(value)
			r.data.checkPair(key, value)
			r.changesSeen.Add(1)
		})
	}
	if r.job.Kind == "settings" {
		r.settings = make(chan settings, 1)
		r.store.put(0, counterKey, []byte("0"))
		go r.store.(clientStore).followSettings(func(value settings) { r.settings <- value })
		r.awaitSettings()
	}
	fmt.Println("ready")
	for requests := bufio.NewScanner(os.Stdin); requests.Scan(); {
		r.measure()
	}
}

func (r *runner) measure() {
	began := time.Now()
	duration := time.Duration(r.job.MeasureMs) * time.Millisecond
	var operations atomic.Int64
	var group sync.WaitGroup
	for caller := range r.job.Callers {
		group.Go(func() {
			count := int64(0)
			for ; count == 0 || time.Since(began) < duration; count++ {
				r.operate(caller)
			}
			operations.Add(count)
		})
	}
	group.Wait()
	for r.changesSeen.Load() != r.puts.Load()*int64(r.job.Watchers) {
		if time.Since(began) > duration+timeout {
			log.Fatalf("the watchers have seen %d changes after %d puts", r.changesSeen.Load(), r.puts.Load())
		}
		time.Sleep(time.Millisecond)
	}
	fmt.Printf("{\"operations\": %d, \"seconds\": %f}\n", operations.Load(), time.Since(began).Seconds())
}

func (r *runner) operate(caller int) {
	switch r.job.Kind {
	case "get":
		number := rand.N(len(r.data))
		value := r.store.get(caller, r.data[number].key)
		use(value)
		r.data.check(number, value)
	case "put", "watch":
		next := r.data[int(r.puts.Add(1))%len(r.data)]
		r.store.put(caller, next.key, next.value)
	case "range":
		number := rand.N(len(r.data))
		key := r.data[number].key
		count, value := r.store.scan(caller, key[:len(key)-3], number%rangeKeys)
		if count != rangeKeys {
			log.Fatalf("a range has %d keys", count)
		}
		r.data.check(number, value)
	case "document":
		number := rand.N(len(r.data))
		r.data.check(number, r.store.(documentStore).documentValue(caller, number))
	case "replace":
		value := strconv.AppendInt([]byte("version-"), r.versions.Add(1), 10)
		r.store.(documentStore).replace(caller, fmt.Sprintf("documents/%d/", caller), value)
	case "txn":
		r.store.txn(caller, r.data[txnKeys*caller:][:txnKeys])
	case "lock":
		release := r.store.lock(caller)
		if r.holders.Add(1) > 1 {
			log.Fatal("two callers hold the lock")
		}
		runtime.Gosched()
		r.holders.Add(-1)
		release()
	case "settings":
		r.counter++
		r.store.put(caller, counterKey, []byte(strconv.Itoa(r.counter)))
		r.awaitSettings()
	default:
		log.Fatalf("unknown job %q", r.job.Kind)
	}
}

func (r *runner) awaitSettings() {
	value := <-r.settings
	if value.Counter != r.counter {
		log.Fatalf("the settings have the counter %d instead of %d", value.Counter, r.counter)
	}
	number := rand.N(len(r.data))
	r.data.check(number, []byte(value.Keys[r.data[number].key[len(dataPrefix):]]))
}
