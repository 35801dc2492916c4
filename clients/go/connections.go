package kv

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	wire "sundial.example/kv/gen/kv"
	"sundial.example/kv/internal/liveness"
	"sundial.example/kv/oncrpc"
)

// A server accepts 1024 concurrent calls on a connection, including long polls that the client has canceled.
const maxPollsPerConnection = 500

// traffic is a class of calls. Each class has its own connections, so that it never waits behind another class.
type traffic int

const (
	ordinaryTraffic traffic = iota
	renewalTraffic          // renewals and releases of locks and leases
	watchTraffic
	lockWaitTraffic
)

// link holds at most one connection to a server, and reconnects on demand.
type link struct {
	server *server
	polls  int // guarded by server.mu
	// Writes are tracked separately, because a server without a quorum still completes serializable reads.
	reads, writes progress

	conn    atomic.Pointer[liveness.Conn]
	mu      sync.Mutex
	dialing *dialing
	// connector belongs to the attempt in progress.
	connector *liveness.Connector
}

// dialing is an attempt to connect. Its other fields are set when done is closed.
type dialing struct {
	done chan struct{}
	conn *liveness.Conn
	err  error
}

// linkFor returns the link for one attempt, and a function to run when the attempt has ended.
func (s *server) linkFor(class traffic) (_ *link, done func()) {
	switch class {
	case ordinaryTraffic:
		return s.ordinary, func() {}
	case renewalTraffic:
		return s.renewals, func() {}
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	index := slices.IndexFunc(s.longPolls[class], func(l *link) bool { return l.polls < maxPollsPerConnection })
	if index < 0 {
		index = len(s.longPolls[class])
		s.longPolls[class] = append(s.longPolls[class], &link{server: s})
	}
	l := s.longPolls[class][index]
	l.polls++
	return l, func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		l.polls--
	}
}

// openConn returns the link's connection, or nil if it has none.
func (l *link) openConn() *liveness.Conn {
	if conn := l.conn.Load(); conn != nil && conn.IsOpen() {
		return conn
	}
	return nil
}

// connect waits for a connection until ctx is done or giveUp is closed. Connecting then continues for later calls.
func (c *Client) connect(ctx context.Context, l *link, giveUp <-chan struct{}) (*liveness.Conn, error) {
	if conn := l.openConn(); conn != nil {
		return conn, nil
	}
	attempt := c.startConnecting(l)
	select {
	case <-attempt.done:
		return attempt.conn, attempt.err
	case <-ctx.Done():
	case <-giveUp:
	}
	return nil, errStillConnecting
}

// startConnecting returns the link's latest attempt to connect. It starts a new attempt if that one has failed, or if
// its connection has closed.
func (c *Client) startConnecting(l *link) *dialing {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.dialing != nil && (!isClosed(l.dialing.done) || l.openConn() != nil) {
		return l.dialing
	}
	attempt := &dialing{done: make(chan struct{})}
	l.dialing = attempt
	go func() {
		defer close(attempt.done)
		if previous := l.conn.Load(); previous != nil {
			l.connector = previous.Successor()
		} else if l.connector == nil {
			l.connector = c.newConnector(l.server)
		}
		attempt.conn, attempt.err = c.dial(l.server, l.connector)
		l.conn.Store(attempt.conn)
		if attempt.err != nil {
			c.leave(l.server)
		}
	}()
	return attempt
}

func (c *Client) newConnector(server *server) *liveness.Connector {
	return liveness.NewConnector(server.listed, &server.Peer, c.confirm)
}

// dial connects and checks the server's cluster id, so that no write is sent to another cluster.
func (c *Client) dial(server *server, connector *liveness.Connector) (*liveness.Conn, error) {
	c.resolveServers.Do(func() {
		for _, other := range c.servers() {
			if other != server {
				other.ResolveAhead(c.connected)
			}
		}
	})
	conn, err := connector.Connect()
	if err != nil {
		return nil, err
	}
	if c.certs != nil {
		server.followOnce.Do(func() { go c.followCertificate(server) })
	}
	c.discovery.signal()
	return conn, nil
}

// confirm makes the first call of a connection, and closes the connection if that fails.
func (c *Client) confirm(conn *liveness.Conn) error {
	_, err := c.status(conn, max(c.config.Timeout, defaultTimeout)+liveness.SlowConnectTimeout)
	if err == nil {
		return nil
	}
	conn.LeaveAddress()
	conn.Close()
	// A server rejects a certificate by closing the connection, but so does a server that stops (rule 9.6).
	if c.certs != nil && errors.Is(err, oncrpc.ErrConnectionLost) {
		return fmt.Errorf("%w (right after the TLS handshake; the server may not accept the client's certificate, "+
			"and its log has the reason)", err)
	}
	return err
}

// status reads a server's status. It fails if the server belongs to no cluster, or the client is bound to another.
func (c *Client) status(conn *liveness.Conn, timeout time.Duration) (wire.KvServerStatus, error) {
	ctx, cancel := context.WithTimeout(c.connected, timeout)
	defer cancel()
	res, err := liveness.Call(conn, func(stub wire.KvV1Client) (wire.KvStatusRes, error) { return stub.Status(ctx) })
	if err != nil {
		return res.Status, err
	}
	if res.Header.Cluster == 0 {
		return res.Status, fmt.Errorf("%w: the server has not joined a cluster yet", ErrUnavailable)
	}
	c.hasReachedServer.Store(true)
	conn.SetClusterID(res.Header.Cluster)
	conn.SetServerID(res.Header.Server)
	return res.Status, c.requireCluster(res.Header.Cluster)
}

// bindTo binds the client to a cluster, unless it is already bound (rule 1.3).
func (c *Client) bindTo(cluster uint64) {
	if c.cluster.Load() == 0 && c.cluster.CompareAndSwap(0, cluster) {
		c.discovery.signal()
	}
}

// requireCluster fails if the client is bound to a different cluster. The id 0 means that the cluster is unknown.
func (c *Client) requireCluster(cluster uint64) error {
	if own := c.cluster.Load(); own == cluster || own == 0 || cluster == 0 {
		return nil
	}
	return fmt.Errorf("%w: the server's cluster id has changed; create a new client to use that cluster", ErrOtherCluster)
}

func isClosed(channel <-chan struct{}) bool {
	select {
	case <-channel:
		return true
	default:
		return false
	}
}
