// Package tcp connects to hosts that have several addresses.
package tcp

import (
	"cmp"
	"context"
	"net"
	"time"
)

// headStart is how long one address is tried alone (RFC 8305 §5).
const headStart = 250 * time.Millisecond

// DialFunc opens a connection, like net.Dialer.DialContext.
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// DialContext calls the function.
func (dial DialFunc) DialContext(ctx context.Context, network, address string) (net.Conn, error) {
	return dial(ctx, network, address)
}

// Racing returns a dialer that resolves the host and tries its addresses concurrently. In contrast, net.Dialer spends
// at least two seconds on an unreachable address before it tries the next address of the same family.
func Racing(dial DialFunc) DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if network != "tcp" {
			return dial(ctx, network, address)
		}
		host, port, err := net.SplitHostPort(address)
		if err != nil {
			return nil, err
		}
		ips, err := net.DefaultResolver.LookupHost(ctx, host)
		if err != nil {
			return nil, err
		}
		return race(ctx, dial, ips, port)
	}
}

// race returns the first connection that succeeds, or the first error if all of them fail.
func race(ctx context.Context, dial DialFunc, ips []string, port string) (net.Conn, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	connected := make(chan net.Conn)
	failed := make(chan error, len(ips))
	try := func(ip string) {
		conn, err := dial(ctx, "tcp", net.JoinHostPort(ip, port))
		if err != nil {
			failed <- err
			return
		}
		select {
		case connected <- conn:
		case <-ctx.Done():
			conn.Close()
			failed <- ctx.Err()
		}
	}
	var firstErr error
	for started, failures := 0, 0; failures < len(ips); {
		var startNext <-chan time.Time
		if started < len(ips) {
			go try(ips[started])
			started++
			startNext = time.After(headStart)
		}
		select {
		case conn := <-connected:
			return conn, nil
		case err := <-failed:
			firstErr = cmp.Or(firstErr, err)
			failures++
		case <-startNext:
		}
	}
	return nil, firstErr
}
