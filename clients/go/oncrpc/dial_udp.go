package oncrpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"time"

	"sundial.example/kv/xdr"
)

// dialUDP opens a Conn over UDP. If the host has several addresses, it takes the first at which procedure 0 gets a reply.
func dialUDP(ctx context.Context, host, port string, prog, vers uint32, credential []byte, options Options) (*Conn, error) {
	if options.RetransmitAfter < 0 {
		return nil, fmt.Errorf("Options.RetransmitAfter must not be negative; got %v", options.RetransmitAfter)
	}
	if port == "" {
		serviceHost, servicePort, err := findService(ctx, host, prog, vers, options, options.resolve)
		if err != nil {
			return nil, lookupFailure(ctx, err, host, prog, vers, options)
		}
		host, port = serviceHost, servicePort
	}
	number, err := strconv.ParseUint(port, 10, 16)
	if err != nil {
		return nil, err
	}
	addresses, err := resolveIPs(ctx, host)
	if err != nil {
		return nil, failure(ErrConnectFailed, false, err)
	}
	for ; len(addresses) > 1; addresses = addresses[1:] {
		conn, err := openUDP(netip.AddrPortFrom(addresses[0], uint16(number)), credential, options)
		if err != nil {
			continue
		}
		if answers(ctx, conn, prog, vers, len(addresses)) {
			return conn, nil
		}
		conn.Close()
	}
	return openUDP(netip.AddrPortFrom(addresses[0], uint16(number)), credential, options)
}

// resolveIPs returns at least one address. Unlike the resolver, it keeps the zone of an IP address.
func resolveIPs(ctx context.Context, host string) ([]netip.Addr, error) {
	if address, err := netip.ParseAddr(host); err == nil {
		return []netip.Addr{address.Unmap()}, nil
	}
	addresses, err := net.DefaultResolver.LookupNetIP(ctx, "ip", host)
	for index, address := range addresses {
		addresses[index] = address.Unmap()
	}
	return addresses, err
}

// answers reports whether any reply comes within this address's share of the time.
func answers(ctx context.Context, conn *Conn, prog, vers uint32, addressesLeft int) bool {
	share := otherAddressesTimeout
	if deadline, ok := ctx.Deadline(); ok {
		share = min(share, time.Until(deadline)/time.Duration(addressesLeft))
	}
	ctx, cancel := context.WithTimeout(ctx, share)
	defer cancel()
	_, err := Call(ctx, conn, prog, vers, 0, func(*xdr.Writer) {}, (*xdr.Reader).Void)
	return !errors.Is(err, ErrConnectFailed) && !errors.Is(err, ErrCanceled)
}

func openUDP(server netip.AddrPort, credential []byte, options Options) (*Conn, error) {
	listen := func(port int) (*net.UDPConn, error) {
		return net.ListenUDP(networkOf("udp", server.Addr()), &net.UDPAddr{Port: port})
	}
	var opened *net.UDPConn
	var err error
	if options.ReservedPort {
		opened, err = withReservedPort(listen)
	} else {
		opened, err = listen(0)
	}
	if err != nil {
		return nil, failure(ErrConnectFailed, false, err)
	}
	reportClosedPorts(opened, server.Addr().Is6())
	socket := udpSocket{opened, server}
	return &Conn{
		link:       newUDPLink(socket, cmp.Or(options.RetransmitAfter, defaultRetransmitAfter)),
		socket:     socket,
		credential: credential,
		callLimit:  min(cmp.Or(options.RecordLimit, stockDatagramBytes), datagramBytesMax),
		decoding:   options.Decoding,
	}, nil
}

// networkOf returns the network of package net that is limited to an address's family.
func networkOf(protocol string, address netip.Addr) string {
	if address.Is6() {
		return protocol + "6"
	}
	return protocol + "4"
}
