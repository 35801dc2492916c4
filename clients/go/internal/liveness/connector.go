package liveness

import (
	"context"
	"slices"
	"sync"
	"time"
)

// SlowConnectTimeout is how much longer a silent new connection stays open, in case the server is just slow.
const SlowConnectTimeout = 15 * time.Second

// Connector opens one connection. While that is silent, it opens spares beside it, and uses whichever responds first.
// Each open connection has another Connector for its own spare, which may become its successor.
//
// Silence does not tell why. The server may be slow, and would only get slower if each handshake were abandoned. Or the
// next connection may reach another server behind the same name or proxy.
type Connector struct {
	ctx     context.Context
	peer    *Peer
	confirm func(*Conn) error

	mu      sync.Mutex
	changed sync.Cond
	// attempts are in progress or ready, with the oldest first.
	attempts []*attempt
	// failure is why Connect has last stopped waiting for an attempt.
	failure error
}

// attempt is a connection from its first handshake until Connect returns it. The connector's mutex guards its state.
type attempt struct {
	connector *Connector
	cancel    context.CancelFunc
	// isAwaited is false for a spare that has not responded, and during a silence beyond the usual time.
	isAwaited bool
	isHeard   bool
	// conn is set when the connection is ready.
	conn *Conn
}

// NewConnector returns a connector for connections that confirm has accepted. They are closed when ctx is done.
func NewConnector(ctx context.Context, peer *Peer, confirm func(*Conn) error) *Connector {
	c := &Connector{ctx: ctx, peer: peer, confirm: confirm}
	c.changed.L = &c.mu
	return c
}

// Connect returns a monitored connection. If it fails, the oldest silent connection stays open for the next call. Only
// one call may be in progress at a time.
func (c *Connector) Connect() (*Conn, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropClosed()
	if !c.awaitsAny() {
		c.start("").isAwaited = true
	}
	for c.awaitsAny() {
		if index := slices.IndexFunc(c.attempts, (*attempt).isReady); index >= 0 {
			conn := c.attempts[index].conn
			c.attempts = slices.Delete(c.attempts, index, index+1)
			c.dropIf(func(*attempt) bool { return true })
			conn.spares = NewConnector(c.ctx, c.peer, c.confirm)
			go conn.monitor()
			return conn, nil
		}
		c.changed.Wait()
	}
	if len(c.attempts) > 1 {
		oldest := c.attempts[0]
		c.dropIf(func(a *attempt) bool { return a != oldest })
	}
	return nil, c.failure
}

// Close closes the connections that Connect has not returned.
func (c *Connector) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropIf(func(*attempt) bool { return true })
}

// pingSpare pings the server on a spare, which it opens to the resolved address if necessary.
func (c *Connector) pingSpare(resolved string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropClosed()
	if len(c.attempts) == 0 {
		c.start(resolved)
	} else if spare := c.attempts[0]; spare.isReady() {
		spare.conn.ping()
	}
}

// keepReady closes a spare that has not responded, so that the next connection can try another address.
func (c *Connector) keepReady() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.dropIf(func(a *attempt) bool { return !a.isReady() })
}

// The following methods need the mutex.

func (c *Connector) awaitsAny() bool {
	return slices.ContainsFunc(c.attempts, func(a *attempt) bool { return a.isAwaited })
}

func (c *Connector) dropClosed() {
	c.dropIf(func(a *attempt) bool { return a.isReady() && !a.conn.IsOpen() })
}

func (c *Connector) dropIf(isOver func(*attempt) bool) {
	c.attempts = slices.DeleteFunc(c.attempts, func(a *attempt) bool {
		if !isOver(a) {
			return false
		}
		a.cancel()
		return true
	})
	c.changed.Broadcast()
}

func (c *Connector) start(resolved string) *attempt {
	ctx, cancel := context.WithCancel(c.ctx)
	a := &attempt{connector: c, cancel: cancel}
	c.attempts = append(c.attempts, a)
	go func() {
		conn, err := c.peer.open(ctx, resolved, a, c.confirm)
		// A refusal is also a sign of life, because the server may be at its connection limit.
		if err != nil && ctx.Err() == nil && !isTimeout(err) {
			c.peer.signsOfLife.Add(1)
		}
		a.finish(conn, err)
	}()
	return a
}

func (a *attempt) isReady() bool { return a.conn != nil }

// update changes the race, unless the attempt has left it.
func (a *attempt) update(change func(*Connector)) {
	c := a.connector
	c.mu.Lock()
	defer c.mu.Unlock()
	if slices.Contains(c.attempts, a) {
		change(c)
		c.changed.Broadcast()
	}
}

func (a *attempt) finish(conn *Conn, err error) {
	a.update(func(c *Connector) {
		if err == nil {
			a.conn = conn
			a.isAwaited = true
			context.AfterFunc(conn.socket.open, a.cancel)
			return
		}
		if a.isAwaited {
			c.failure = err
		}
		c.dropIf(func(other *attempt) bool { return other == a })
	})
}

// onBytes closes the attempts that have heard nothing. The first round trip precedes the costly part of TLS, so a race
// that it decides costs the server one handshake.
func (a *attempt) onBytes() {
	a.update(func(c *Connector) {
		a.isHeard = true
		a.isAwaited = true
		c.dropIf(func(other *attempt) bool { return !other.isHeard })
	})
}

// onLate opens a spare if the first response is late, unless this attempt is a spare itself.
func (a *attempt) onLate() {
	a.update(func(c *Connector) {
		if a.isAwaited && !a.isHeard {
			c.start("")
		}
	})
}

// onSilence lets the calls move on, while the handshakes continue.
func (a *attempt) onSilence() {
	a.update(func(c *Connector) {
		if a.isAwaited {
			a.isAwaited = false
			c.failure = errServerHangs
		}
	})
}
