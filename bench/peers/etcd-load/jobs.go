package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"strconv"
	"sync"
	"time"
)

// jobsPlan is the JobsPlan of bench/harness/jobs-plan.ts, with the clients that run it.
type jobsPlan struct {
	Prefix       string
	WarmUpLoops  int
	WarmUpMs     int
	Contests     []contest
	ContestMs    int
	Readers      int
	Writes       int
	WritePauseMs int
	writer       *client
	pool         []*client
}

type contest struct {
	Contenders int
	Clients    int
}

type contestResult struct {
	PerSecond float64 `json:"perSecond"`
	SlowestMs float64 `json:"slowestMs"`
}

type jobsResult struct {
	Contests     []contestResult `json:"contests"`
	DeliveriesMs []float64       `json:"deliveriesMs"`
}

func increment(c *client, key string) {
	must(newSTM(c, func(tx stm) error {
		count, _ := strconv.Atoi(tx.Get(key)) // A missing key counts as 0.
		tx.Put(key, strconv.Itoa(count+1))
		return nil
	}))
}

func (p *jobsPlan) runContest(ctx context.Context, key string, shape contest, durationMs int) contestResult {
	duration := time.Duration(durationMs) * time.Millisecond
	end := time.Now().Add(duration)
	var total, inTime int
	var slowestMs float64
	var counting sync.Mutex
	var running sync.WaitGroup
	for at := 0; at < shape.Contenders; at++ {
		running.Add(1)
		go func(c *client) {
			defer running.Done()
			for time.Now().Before(end) {
				start := time.Now()
				increment(c, key)
				counting.Lock()
				total++
				if time.Now().Before(end) {
					inTime++
				}
				slowestMs = math.Max(slowestMs, time.Since(start).Seconds()*1000)
				counting.Unlock()
			}
		}(p.pool[at%shape.Clients])
	}
	running.Wait()
	if stored := string(must(p.writer.Get(ctx, key)).Kvs[0].Value); stored != strconv.Itoa(total) {
		must(0, fmt.Errorf("the counter is %s after %d updates", stored, total))
	}
	return contestResult{PerSecond: float64(inTime) / duration.Seconds(), SlowestMs: slowestMs}
}

func (p *jobsPlan) warmUp(ctx context.Context) {
	var running sync.WaitGroup
	for at := 0; at < p.WarmUpLoops; at++ {
		running.Add(1)
		go func(key string) {
			defer running.Done()
			p.runContest(ctx, key, contest{Contenders: 1, Clients: 1}, p.WarmUpMs)
		}(fmt.Sprintf("%swarm-up/%d", p.Prefix, at))
	}
	running.Wait()
}

func (p *jobsPlan) measureDeliveries(ctx context.Context, prefix string) []float64 {
	arrivals := make(chan time.Time, len(p.pool))
	for _, c := range p.pool {
		responses := c.Watch(ctx, prefix, withPrefix(), withCreatedNotify())
		<-responses
		go func() {
			for response := range responses {
				must(0, response.Err())
				for range response.Events {
					arrivals <- time.Now()
				}
			}
		}()
	}
	deliveriesMs := make([]float64, p.Writes)
	for write := range deliveriesMs {
		start := time.Now()
		must(p.writer.Put(ctx, prefix+"key", strconv.Itoa(write)))
		for range p.pool {
			deliveriesMs[write] = math.Max(deliveriesMs[write], (<-arrivals).Sub(start).Seconds()*1000)
		}
		time.Sleep(time.Duration(p.WritePauseMs) * time.Millisecond)
	}
	return deliveriesMs
}

func runJobs(ctx context.Context, s settings) (any, error) {
	p := &jobsPlan{writer: must(connect(s.endpoints[0]))}
	must(0, json.Unmarshal([]byte(os.Args[len(os.Args)-1]), p))
	for len(p.pool) < p.Readers {
		c := must(connect(s.endpoints[0]))
		must(c.Put(ctx, p.Prefix+"connected", ""))
		p.pool = append(p.pool, c)
	}
	p.warmUp(ctx)
	var result jobsResult
	for at, shape := range p.Contests {
		key := fmt.Sprintf("%scounter/%d", p.Prefix, at)
		result.Contests = append(result.Contests, p.runContest(ctx, key, shape, p.ContestMs))
	}
	result.DeliveriesMs = p.measureDeliveries(ctx, p.Prefix+"flags/")
	return result, nil
}
