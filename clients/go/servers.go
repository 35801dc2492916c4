package kv

import (
	"context"
	"slices"
	"sync"
	"time"

	"sundial.example/kv/internal/liveness"
)

// server is a configured or discovered address, with the client's links to it.
type server struct {
	liveness.Peer
	// listed ends when the client drops the server or is closed. The server's connections are then closed.
	listed             context.Context
	drop               context.CancelFunc
	ordinary, renewals *link
	// samples holds the recent response times. Only the running survey uses it.
	samples []time.Duration
	// followOnce starts followCertificate with the first connection.
	followOnce sync.Once

	mu        sync.Mutex
	longPolls map[traffic][]*link
}

func (c *Client) newServer(address string) *server {
	s := &server{Address: address, Certs: c.certs, longPolls: map[traffic][]*link{}}
	s.OnHang = func() { c.leave(s) }
	s.Inquire = func(ctx context.Context, id uint32, onLost func()) { c.inquire(ctx, s, id, onLost) }
	s.listed, s.drop = context.WithCancel(c.connected)
	s.ordinary = &link{server: s}
	s.renewals = &link{server: s}
	return s
}

func (s *server) links() []*link {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Concat([]*link{s.ordinary, s.renewals}, s.longPolls[watchTraffic], s.longPolls[lockWaitTraffic])
}

func (c *Client) servers() []*server { return *c.serverList.Load() }

// unboundCopy returns a new client of the same servers, including discovered ones. It is not bound to a cluster yet.
func (c *Client) unboundCopy() *Client {
	config := c.config
	config.Servers = mapSlice(c.servers(), func(s *server) string { return s.Address })
	return newClient(config, c.certs)
}

// serverAfter returns the next server in the list, or the first server if current is no longer listed.
func serverAfter(current *server, servers []*server) *server {
	return servers[(slices.Index(servers, current)+1)%len(servers)]
}
