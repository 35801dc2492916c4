// The loads of ../../clients.ts in Go: put, get, fill or scan, an address, and how many. Prints one line of JSON.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"sundial.example/kv"
)

const goroutines, keys = 64, 1000

var ctx = context.Background()

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func run(client *kv.Client, isPut bool, calls int64) int64 {
	var next, moved atomic.Int64
	var group sync.WaitGroup
	value := make([]byte, 256)
	for range goroutines {
		group.Add(1)
		go func() {
			defer group.Done()
			for number := next.Add(1) - 1; number < calls; number = next.Add(1) - 1 {
				if key := fmt.Sprintf("bench/%08d", number%keys); isPut {
					must(client.Put(ctx, key, value))
					moved.Add(int64(len(value)))
				} else {
					moved.Add(int64(len(must(client.Get(ctx, key)).Value)))
				}
			}
		}()
	}
	group.Wait()
	return moved.Load()
}

func main() {
	client := must(kv.New(kv.Config{Servers: os.Args[2:3], Timeout: time.Minute}))
	total := int64(must(strconv.Atoi(os.Args[3])))
	switch operation := os.Args[1]; operation {
	case "fill":
		for first := int64(0); first < total; first += 1000 {
			var ops []kv.Op
			for number := range int64(1000) {
				ops = append(ops, kv.Put(fmt.Sprintf("scan/%08d", first+number), make([]byte, 32)))
			}
			must(client.Txn(ctx, kv.Do(ops...)))
		}
	case "scan":
		pairs := 0
		for pair, err := range client.Scan(ctx, kv.Prefix("scan/"), kv.Limit(uint32(total))) {
			must(pair, err)
			pairs++
		}
		peak := regexp.MustCompile(`VmHWM:\s*(\d+)`).FindSubmatch(must(os.ReadFile("/proc/self/status")))[1]
		fmt.Printf(`{"pairs": %d, "peakKib": %s}`, pairs, peak)
	default:
		run(client, operation == "put", total/5)
		began := time.Now()
		fmt.Printf(`{"bytes": %d, "seconds": %f}`, run(client, operation == "put", total), time.Since(began).Seconds())
	}
}
