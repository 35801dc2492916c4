package liveness

import (
	"context"
	"time"
)

// SlowConnectTimeout is how much longer a silent new connection stays open, in case the server is just slow.
const SlowConnectTimeout = 15 * time.Second

// Connector opens the successive connections of one link. It keeps one silent new connection open while later calls of
// Connect try fresh connections, and uses whichever responds first.
//
// Silence does not tell why. The server may be slow, and would only get slower if each handshake were abandoned. Or the
// next connection may reach another server behind the same name or proxy.
type Connector struct {
	slow *attempt
}

// attempt is a connection whose handshakes are in progress.
type attempt struct {
	cancel context.CancelFunc
	// silent receives the reason whenever the server has not responded in the usual time.
	silent chan error
	// resumed is signaled when bytes end such a silence.
	resumed chan struct{}
	// done is closed when conn or err is set.
	done chan struct{}
	conn *Conn
	err  error
}

// Connect returns a monitored connection that confirm has accepted. The connection is closed when ctx is done. Only one
// call may be in progress at a time.
func (c *Connector) Connect(ctx context.Context, peer *Peer, confirm func(*Conn) error) (*Conn, error) {
	var current *attempt
	select {
	case <-c.slowResumed():
		current, c.slow = c.slow, nil
	default:
	}
	if current == nil || current.hasFailed() {
		current = startAttempt(ctx, peer, confirm)
	}
	for {
		select {
		case <-current.done:
			if current.err == nil {
				c.Close()
			}
			return current.conn, current.err
		case <-c.slowResumed():
			if !c.slow.hasFailed() {
				current.cancel()
				current = c.slow
			}
			c.slow = nil
		case err := <-current.silent:
			if c.slow == nil || c.slow.hasFailed() {
				c.slow = current
			} else {
				current.cancel()
			}
			return nil, err
		}
	}
}

// Close closes the silent connection, if there is one.
func (c *Connector) Close() {
	if c.slow != nil {
		c.slow.cancel()
		c.slow = nil
	}
}

// slowResumed returns nil, which blocks, if no connection is kept.
func (c *Connector) slowResumed() <-chan struct{} {
	if c.slow == nil {
		return nil
	}
	return c.slow.resumed
}

func startAttempt(ctx context.Context, peer *Peer, confirm func(*Conn) error) *attempt {
	ctx, cancel := context.WithCancel(ctx)
	a := &attempt{cancel: cancel, silent: make(chan error, 1), resumed: make(chan struct{}, 1), done: make(chan struct{})}
	go func() {
		defer close(a.done)
		conn, err := peer.open(ctx, "", a)
		if err == nil {
			go conn.monitor()
			err = confirm(conn)
		}
		if err != nil {
			a.err = err
			cancel()
			return
		}
		a.conn = conn
		context.AfterFunc(conn.socket.open, cancel)
	}()
	return a
}

func (a *attempt) isDone() bool {
	select {
	case <-a.done:
		return true
	default:
		return false
	}
}

func (a *attempt) hasFailed() bool { return a.isDone() && (a.err != nil || !a.conn.IsOpen()) }

// outlasts reports a silence on the attempt's socket, and returns true if bytes arrive within SlowConnectTimeout.
func (a *attempt) outlasts(s *socket, reason error) bool {
	before := s.receivedBytes.Load()
	replaceSignal(a.resumed, a.silent, reason)
	for waited := time.Duration(0); waited < SlowConnectTimeout && sleep(s.open, checkInterval); waited += checkInterval {
		if s.receivedBytes.Load() != before {
			replaceSignal(a.silent, a.resumed, struct{}{})
			return true
		}
	}
	return false
}

// replaceSignal withdraws a signal that nobody has received yet, and sends another without blocking.
func replaceSignal[Old, New any](old chan Old, next chan New, value New) {
	select {
	case <-old:
	default:
	}
	select {
	case next <- value:
	default:
	}
}
