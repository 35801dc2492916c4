package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

// leasesPlan is the LeasesPlan of bench/harness/leases-plan.ts.
type leasesPlan struct {
	Step       string
	Keys       int64
	Writers    int64
	ExpiryMs   int64
	IntervalMs int64
	LimitMs    int64
}

type expiryResult struct {
	LatenciesMs      []float64 `json:"latenciesMs"`
	ExpiredPerSecond float64   `json:"expiredPerSecond"`
}

func (p leasesPlan) load(ctx context.Context, c *client) {
	var running sync.WaitGroup
	for writer := int64(0); writer < p.Writers; writer++ {
		running.Add(1)
		go func(first int64) {
			defer running.Done()
			for key := first; key < p.Keys; key += p.Writers {
				ttl := math.Ceil(time.Until(time.UnixMilli(p.ExpiryMs)).Seconds())
				lease := must(c.Grant(ctx, int64(ttl)))
				must(c.Put(ctx, fmt.Sprintf("session/%012d", key), "v", withLease(lease.ID)))
			}
		}(writer)
	}
	running.Wait()
}

func (p leasesPlan) measureExpiry(ctx context.Context, c *client) expiryResult {
	before := must(c.Put(ctx, "quiet", "v")).Header.Revision
	time.Sleep(time.Until(time.UnixMilli(p.ExpiryMs)))
	began := time.Now()
	var result expiryResult
	var expired atomic.Int64
	var recording sync.Mutex
	var running sync.WaitGroup
	for number := int64(1); expired.Load() < p.Keys && time.Since(began).Milliseconds() < p.LimitMs; number++ {
		running.Add(1)
		go func(number int64) {
			defer running.Done()
			sent := time.Now()
			revision := must(c.Put(ctx, "quiet", "v")).Header.Revision
			recording.Lock()
			defer recording.Unlock()
			result.LatenciesMs = append(result.LatenciesMs, time.Since(sent).Seconds()*1000)
			if count := revision - before - number; count > expired.Load() {
				expired.Store(count)
			}
		}(number)
		time.Sleep(time.Duration(p.IntervalMs) * time.Millisecond)
	}
	result.ExpiredPerSecond = float64(expired.Load()) / time.Since(began).Seconds()
	running.Wait()
	return result
}

func runLeases(ctx context.Context, s settings) (any, error) {
	var p leasesPlan
	must(0, json.Unmarshal([]byte(os.Args[len(os.Args)-1]), &p))
	c := must(connect(s.endpoints[0]))
	if p.Step == "expiry" {
		return p.measureExpiry(ctx, c), nil
	}
	p.load(ctx, c)
	return struct{}{}, nil
}
