// Package liveness opens connections that close themselves when their server hangs or the network drops them. It
// implements section 2 of test/system/clients/specification.md.
package liveness

import (
	"cmp"
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"time"

	wire "sundial.example/kv/gen/kv"
	"sundial.example/kv/internal/certs"
	"sundial.example/kv/internal/tcp"
	"sundial.example/kv/oncrpc"
)

const (
	// connectStepTimeout limits each round trip of connecting. It allows for one lost SYN.
	connectStepTimeout = 2 * time.Second
	// A longer sample comes from a pause or a queue, and does not reflect the distance.
	maxRoundTrip = time.Second
)

var errServerHangs = errors.New("the server hangs: it accepts connections but does not respond")

// Peer is a server, with the measurements that all connections to it share.
type Peer struct {
	Address string
	// Certs is nil for unencrypted connections.
	Certs *certs.Directory
	// OnHang is called when the server is found to hang, even if no call is waiting for it.
	OnHang func()
	// Inquire starts asking the other servers about the server with this id, until ctx is done. It calls onLost if the
	// cluster continues without that server.
	Inquire func(ctx context.Context, id uint32, onLost func())

	host tcp.Host
	// signsOfLife increases whenever any connection receives data from the server.
	signsOfLife atomic.Uint64
	roundTrip   atomic.Int64
}

// RoundTrip returns the estimated round-trip time, or 0 before the first sample.
func (p *Peer) RoundTrip() time.Duration { return time.Duration(p.roundTrip.Load()) }

// addRoundTrip adds a sample. Delays only add time, so the estimate falls immediately but rises slowly.
func (p *Peer) addRoundTrip(elapsed time.Duration) {
	sample := min(elapsed, maxRoundTrip)
	previous := cmp.Or(p.RoundTrip(), sample)
	p.roundTrip.Store(int64(min(sample, previous+(sample-previous)/4)))
}

// pingAfter returns how long a connection may be silent before a ping.
func (p *Peer) pingAfter() time.Duration { return pingDelay + 2*p.RoundTrip() }

// open makes the handshakes, of which confirm is the last. If resolved is not empty, it replaces the lookup of the
// server's host name.
func (p *Peer) open(ctx context.Context, resolved string, attempt *attempt, confirm func(*Conn) error) (*Conn, error) {
	conn := &Conn{peer: p, monitored: make(chan struct{})}
	handshakeDone := make(chan struct{})
	defer close(handshakeDone)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		raw, err := p.connect(ctx, network, address, resolved)
		if err != nil {
			return nil, err
		}
		conn.socket = newSocket(ctx, raw, p, attempt)
		go conn.socket.watchHandshakes(attempt, handshakeDone)
		return conn.socket, nil
	}
	options := oncrpc.Options{Dialer: tcp.DialFunc(dial)}
	if p.Certs != nil {
		credentials := p.Certs.Load()
		options.TLS = credentials.Config
		conn.chain = credentials.Chain
	}
	var err error
	conn.rpc, err = oncrpc.Dial(ctx, p.Address, wire.KV_PROGRAM, wire.KV_V1, options)
	if err != nil {
		if conn.socket != nil && resolved == "" && ctx.Err() == nil {
			p.host.Avoid(conn.socket.RemoteAddr())
		}
		return nil, err
	}
	if err = confirm(conn); err != nil {
		return nil, err
	}
	return conn, nil
}

func (p *Peer) connect(ctx context.Context, network, address, resolved string) (net.Conn, error) {
	dialer := net.Dialer{Timeout: connectStepTimeout}
	if network != "tcp" || resolved != "" {
		return dialer.DialContext(ctx, network, cmp.Or(resolved, address))
	}
	return p.host.Dial(ctx, dialer.DialContext, address)
}

// ResolveAhead looks up the server in the background, so that a failover to it does not depend on the name servers.
func (p *Peer) ResolveAhead(ctx context.Context) {
	if name, _, err := net.SplitHostPort(p.Address); err == nil && !strings.HasPrefix(p.Address, "unix:") {
		go p.host.Resolve(ctx, name)
	}
}

// Responds reports whether the server sends anything within the timeout. It pings conn, which is nil if the caller is
// still connecting. It also returns true if an upload delays the ping, or if ctx ends first.
func (p *Peer) Responds(ctx context.Context, conn *Conn, timeout time.Duration) bool {
	before := p.signsOfLife.Load()
	if conn != nil {
		if conn.unconfirmedBytes() >= bulkBytes {
			return true
		}
		conn.ping()
	}
	select {
	case <-time.After(max(timeout, 2*p.RoundTrip())):
		return p.signsOfLife.Load() != before
	case <-ctx.Done():
		return true
	}
}
