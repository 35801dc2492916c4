package liveness

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync/atomic"
	"time"

	wire "sundial.example/kv/gen/kv"
	"sundial.example/kv/oncrpc"
)

const (
	// Silence is counted in checks, so that a pause of this process is not blamed on the server.
	checkInterval = 125 * time.Millisecond
	// These times apply to a fast network, and grow with the round-trip time.
	pingDelay             = 250 * time.Millisecond
	inquiryDelay          = 75 * time.Millisecond
	spareTimeout          = time.Second
	deadConnectionTimeout = 2 * time.Second
	// A server can stop reading a connection with this many calls until its request timeout ends some of them.
	backlogCalls   = 64
	backlogTimeout = 3 * time.Second

	// On a narrow link, each round trip of a spare waits in the same network queue as the client's own upload.
	maxQueueDelay = 3 * time.Second

	slowestBytesPerSecond = 64 << 10
	largestCallBytes      = 2 << 20
	// An upload of this size delays the calls behind it.
	bulkBytes = 64 << 10
	// The responses to pings add up to less than this within a few seconds.
	pingBytes = 1 << 10
)

// Conn is a connection to a server. It is safe for concurrent use.
type Conn struct {
	peer   *Peer
	socket *socket
	rpc    *oncrpc.Conn
	chain  string
	// spares opens another connection while this one is silent. It is nil until the connection is monitored.
	spares *Connector
	// monitored is closed when the monitor has ended.
	monitored chan struct{}

	clusterID     atomic.Uint64
	serverID      atomic.Uint32
	callsInFlight atomic.Int32
	isPinging     atomic.Bool
	isDraining    atomic.Bool
	// The server is known to have read this many bytes.
	confirmedBytes atomic.Int64
}

// IsOpen reports whether the connection can still be used.
func (c *Conn) IsOpen() bool {
	return !c.isDraining.Load() && c.rpc.IsOpen() && c.socket.open.Err() == nil
}

// CertificateChain identifies the certificates that the client has presented on this connection.
func (c *Conn) CertificateChain() string { return c.chain }

// SetClusterID records the id of the server's cluster.
func (c *Conn) SetClusterID(id uint64) { c.clusterID.Store(id) }

// ClusterID returns the id of the server's cluster, or 0 if it is not known yet.
func (c *Conn) ClusterID() uint64 { return c.clusterID.Load() }

// SetServerID records the server's id in its cluster, which is 0 for a gateway.
func (c *Conn) SetServerID(id uint32) { c.serverID.Store(id) }

// Close closes the connection. Its calls fail.
func (c *Conn) Close() { c.rpc.Close() }

// LeaveAddress moves new calls to another server of the same host name, if any. Calls in flight can still finish.
func (c *Conn) LeaveAddress() {
	if !c.peer.host.HasSeveralServers() || c.isDraining.Load() {
		return
	}
	c.peer.host.Avoid(c.socket.RemoteAddr())
	c.Retire()
}

// Retire moves new calls to a new connection, and closes this connection when its calls have finished.
func (c *Conn) Retire() {
	if c.isDraining.Swap(true) {
		return
	}
	go func() {
		for sleep(c.socket.open, checkInterval) {
			if c.callsInFlight.Load() == 0 {
				c.Close()
				return
			}
		}
	}()
}

// Successor returns the connector for the connection that follows this one. It starts with the spare, if that has
// responded during this connection's last silence.
func (c *Conn) Successor() *Connector {
	if c.isDraining.Load() {
		return NewConnector(c.spares.ctx, c.peer, c.spares.confirm)
	}
	// The monitor may not have noticed yet that the connection is lost.
	c.socket.Close()
	<-c.monitored
	return c.spares
}

// Call runs send, which makes one call with the stub, and monitors the connection meanwhile.
func Call[Res any](c *Conn, send func(wire.KvV1Client) (Res, error)) (Res, error) {
	written := c.socket.writtenBytes.Load()
	if !c.isWaiting() {
		c.confirmedBytes.Store(written)
	}
	c.callsInFlight.Add(1)
	defer c.callsInFlight.Add(-1)
	sent := time.Now()
	res, err := send(wire.KvV1Client{RPC: c.rpc})
	if err != nil {
		return res, err
	}
	if written > c.confirmedBytes.Load() {
		c.confirmedBytes.Store(written)
	}
	// A call may also have waited at the server, so it can only lower the estimate.
	if elapsed := time.Since(sent); elapsed < c.peer.RoundTrip() {
		c.peer.addRoundTrip(elapsed)
	}
	return res, nil
}

// IsTransferring reports whether an upload is pending, or more than a few pings' worth of data arrives within the
// period. It also returns true if ctx ends first.
func (c *Conn) IsTransferring(ctx context.Context, period time.Duration) bool {
	before := c.socket.receivedBytes.Load()
	return !sleep(ctx, period) || c.unconfirmedBytes() >= bulkBytes || c.socket.receivedBytes.Load()-before > pingBytes
}

func (c *Conn) isWaiting() bool { return c.callsInFlight.Load() > 0 || c.socket.owesReply.Load() }

func (c *Conn) unconfirmedBytes() int64 {
	return c.socket.writtenBytes.Load() - c.confirmedBytes.Load()
}

// ping sends a NULL call in the background, unless a ping is already in flight.
func (c *Conn) ping() {
	if c.isPinging.Swap(true) {
		return
	}
	go func() {
		defer c.isPinging.Store(false)
		isBehindUpload := c.unconfirmedBytes() >= bulkBytes
		elapsed, err := Call(c, func(stub wire.KvV1Client) (time.Duration, error) {
			sent := time.Now()
			err := stub.Null(c.socket.open)
			return time.Since(sent), err
		})
		if err == nil && !isBehindUpload {
			c.peer.addRoundTrip(elapsed)
		}
	}()
}

// monitor runs until the connection closes. It uses no timer while the connection is idle.
func (c *Conn) monitor() {
	defer close(c.monitored)
	for c.socket.open.Err() == nil {
		if !c.isWaiting() {
			select {
			case <-c.socket.wrote:
			case <-c.socket.open.Done():
			}
		}
		if err := c.awaitData(); err != nil {
			c.socket.giveUp(err)
		} else if c.socket.open.Err() == nil {
			c.spares.Close()
		}
	}
	if c.isDraining.Load() {
		c.spares.Close()
	} else {
		c.spares.keepReady()
	}
}

// awaitData follows one period of silence. It returns an error if the server hangs or the connection is dead.
func (c *Conn) awaitData() error {
	ctx, stopInquiry := context.WithCancel(c.socket.open)
	defer stopInquiry()
	received := c.socket.receivedBytes.Load()
	var connectionSilence, serverSilence time.Duration
	hasSpare := false
	isInquiring := false
	for {
		signsOfLife := c.peer.signsOfLife.Load()
		if !sleep(ctx, checkInterval) || c.socket.receivedBytes.Load() != received || !c.isWaiting() {
			return nil
		}
		connectionSilence += checkInterval
		serverSilence += checkInterval
		if c.peer.signsOfLife.Load() != signsOfLife {
			serverSilence = 0
		}
		roundTrip := c.peer.RoundTrip()
		pingAfter := c.peer.pingAfter()
		spareAfter := 2 * pingAfter
		switch {
		case hasReached(serverSilence, spareAfter+spareTimeout+8*roundTrip+min(c.uploadTime(), maxQueueDelay)):
			c.peer.OnHang()
			return errServerHangs
		case serverSilence < connectionSilence && hasReached(connectionSilence, deadConnectionTimeout+4*roundTrip+c.excused()):
			return fmt.Errorf("nothing arrived for %v", connectionSilence)
		// A spare is also needed if other connections to the address have responses, because they may lead to another
		// server.
		case hasReached(serverSilence, spareAfter) || !hasSpare && hasReached(connectionSilence, spareAfter+c.excused()):
			hasSpare = true
			c.spares.pingSpare(c.resolvedAddress())
		case hasReached(connectionSilence, pingAfter):
			if !isInquiring {
				isInquiring = true
				go c.inquire(ctx, c.peer.signsOfLife.Load())
			}
			c.ping()
		}
	}
}

// inquire closes the connection if a ping gets no response and the cluster continues without the server (rule 2.5).
// It returns when ctx is done, or when the server responds on any connection.
func (c *Conn) inquire(ctx context.Context, signsBeforePing uint64) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	isSilent := func() bool { return ctx.Err() == nil && c.peer.signsOfLife.Load() == signsBeforePing }
	sleep(ctx, inquiryDelay+2*c.peer.RoundTrip())
	id := c.serverID.Load()
	if id == 0 || !isSilent() {
		return
	}
	c.peer.Inquire(ctx, id, func() {
		if isSilent() {
			c.peer.OnHang()
			c.socket.giveUp(errServerHangs)
		}
	})
	for isSilent() {
		sleep(ctx, checkInterval)
	}
}

// uploadTime returns how long the unconfirmed bytes need on the slowest supported link.
func (c *Conn) uploadTime() time.Duration {
	return time.Duration(min(c.unconfirmedBytes(), largestCallBytes)) * time.Second / slowestBytesPerSecond
}

// excused returns how much of a silence the connection's own load explains. Nothing arrives during an upload.
func (c *Conn) excused() time.Duration {
	if c.callsInFlight.Load() >= backlogCalls {
		return c.uploadTime() + backlogTimeout
	}
	return c.uploadTime()
}

// resolvedAddress returns the address for a spare. Another address of the same host name would say nothing about this
// server.
func (c *Conn) resolvedAddress() string {
	if address, ok := c.socket.RemoteAddr().(*net.TCPAddr); ok {
		return address.String()
	}
	return ""
}

func isTimeout(err error) bool {
	var failure net.Error
	return errors.Is(err, errServerHangs) || errors.As(err, &failure) && failure.Timeout()
}

// hasReached compares with a limit that is rounded to the nearest check.
func hasReached(silence, limit time.Duration) bool { return silence >= limit-checkInterval/2 }

// sleep returns false if ctx ends before the duration has passed.
func sleep(ctx context.Context, duration time.Duration) bool {
	select {
	case <-time.After(duration):
		return true
	case <-ctx.Done():
		return false
	}
}
