package oncrpc

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"time"

	"sundial.example/kv/xdr"
)

const pingTimeout = time.Second

// serverState is what a probe has found at a registered address.
type serverState int

const (
	serverGone serverState = iota
	serverRunning
	// serverSilent may only be busy.
	serverSilent
)

// probeServer finds out whether a registered program is still served. A server that denies the ping is running.
func probeServer(key entryKey, at netip.AddrPort) serverState {
	isUDP := strings.HasPrefix(key.netid, "udp")
	ctx, cancel := context.WithTimeout(context.Background(), pingTimeout)
	defer cancel()
	conn, err := Dial(ctx, reachable(at).String(), key.prog, key.vers, Options{UDP: isUDP})
	if err == nil {
		defer conn.Close()
		_, err = Call(ctx, conn, key.prog, key.vers, 0, func(*xdr.Writer) {}, (*xdr.Reader).Void)
	}
	switch {
	case err != nil && ctx.Err() != nil:
		if isUnused(at, isUDP) {
			return serverGone
		}
		return serverSilent
	case errors.Is(err, ErrConnectFailed), errors.Is(err, ErrProgUnavail), errors.Is(err, ErrProgMismatch):
		return serverGone
	default:
		return serverRunning
	}
}

// reachable replaces a wildcard address with the loopback address.
func reachable(at netip.AddrPort) netip.AddrPort {
	switch at.Addr() {
	case netip.IPv4Unspecified():
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{127, 0, 0, 1}), at.Port())
	case netip.IPv6Unspecified():
		return netip.AddrPortFrom(netip.IPv6Loopback(), at.Port())
	default:
		return at
	}
}

// isUnused reports whether the port is free, or the address no longer belongs to this machine.
func isUnused(at netip.AddrPort, isUDP bool) bool {
	var socket io.Closer
	var err error
	if isUDP {
		socket, err = net.ListenPacket(networkOf("udp", at.Addr()), at.String())
	} else {
		socket, err = net.Listen(networkOf("tcp", at.Addr()), at.String())
	}
	if err != nil {
		return errors.Is(err, syscall.EADDRNOTAVAIL)
	}
	socket.Close()
	return true
}
