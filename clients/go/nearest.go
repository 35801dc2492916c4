package kv

import (
	"context"
	"slices"
	"sync"
	"time"

	wire "sundial.example/kv/gen/kv"
)

const (
	surveyInterval = 5 * time.Second
	surveyTimeout  = 5 * time.Second
	// A server's distance is the shortest of this many recent response times.
	distanceSamples = 3
)

// nearestServer is the state for Config.PreferNearest. A survey measures the response times of all servers.
type nearestServer struct {
	// chosen is closed when the first survey has found a healthy server, or has ended.
	chosen chan struct{}

	mu           sync.Mutex
	isSurveying  bool
	surveyedAt   time.Time
	failedOverAt time.Time
}

type measurement struct {
	server    *server
	elapsed   time.Duration
	isHealthy bool
}

func (n *nearestServer) noteFailover() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.failedOverAt = time.Now()
}

// chooseNearest starts a survey if one is due. Until a server has been chosen, it waits for at most maxWait.
func (c *Client) chooseNearest(ctx context.Context, maxWait time.Duration) {
	n := &c.nearest
	n.mu.Lock()
	isDue := n.surveyedAt.IsZero() || min(time.Since(n.surveyedAt), time.Since(n.failedOverAt)) >= surveyInterval
	if isDue && !n.isSurveying {
		n.isSurveying = true
		go c.survey()
	}
	n.mu.Unlock()
	if !isClosed(n.chosen) {
		select {
		case <-n.chosen:
		case <-ctx.Done():
		case <-c.open.Done():
		case <-time.After(maxWait):
		}
	}
}

func (c *Client) survey() {
	n := &c.nearest
	began := time.Now()
	results := make(chan measurement)
	servers := c.servers()
	for _, server := range servers {
		go func() { results <- c.measure(server) }()
	}
	distances := map[*server]time.Duration{}
	for range servers {
		result := <-results
		if !result.isHealthy {
			continue
		}
		samples := append(result.server.samples, result.elapsed)
		result.server.samples = samples[max(0, len(samples)-distanceSamples):]
		distances[result.server] = slices.Min(result.server.samples)
		if !isClosed(n.chosen) {
			c.preferred.Store(result.server)
			close(n.chosen)
		}
	}
	if !isClosed(n.chosen) {
		close(n.chosen)
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	n.isSurveying = false
	n.surveyedAt = time.Now()
	if n.failedOverAt.Before(began) {
		c.preferred.Store(nearestOf(distances, c.preferred.Load()))
	}
}

func (c *Client) measure(server *server) measurement {
	began := time.Now()
	ctx, cancel := context.WithTimeout(c.connected, surveyTimeout)
	defer cancel()
	conn, err := c.connect(ctx, server.ordinary, nil)
	if err != nil {
		return measurement{server: server}
	}
	status, err := c.status(conn, surveyTimeout-time.Since(began))
	isHealthy := err == nil && status.Leader != 0 && status.Alarms&(wire.KV_ALARM_SNAPSHOT|wire.KV_ALARM_DISK_FULL|wire.KV_ALARM_OUT_OF_FILES) == 0
	return measurement{server: server, elapsed: time.Since(began), isHealthy: isHealthy}
}

// nearestOf chooses among the healthy servers. It keeps the current server unless another is clearly nearer.
func nearestOf(distances map[*server]time.Duration, current *server) *server {
	nearest := current
	limit := 2 * surveyTimeout
	if distance, isHealthy := distances[current]; isHealthy {
		limit = distance*8/10 - 2*time.Millisecond
	}
	for server, distance := range distances {
		if distance < limit {
			nearest = server
			limit = distance
		}
	}
	return nearest
}
