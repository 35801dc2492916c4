package oncrpc

import (
	"context"
	"errors"
	"fmt"
	"math"
	"net"
	"net/netip"
	"regexp"
	"strconv"
	"time"

	"sundial.example/kv/xdr"
)

const (
	rpcbind, rpcbindPort = 100000, "111"
	// lookupProc is GETPORT in version 2, and GETADDR in version 3.
	lookupProc = 3
	// otherAddressesTimeout limits the search at a host's other addresses, which may be unreachable.
	otherAddressesTimeout = 5 * time.Second
	// otherProtocolTimeout limits a lookup that only improves an error message.
	otherProtocolTimeout = time.Second
)

var portAtEnd = regexp.MustCompile(`\.\d+\.\d+$`)

// resolve returns the addresses of a host, or none if the lookup fails or a custom Dialer resolves names itself.
func (o Options) resolve(ctx context.Context, host string) (addresses []string) {
	switch dialer := o.Dialer.(type) {
	case nil:
		addresses, _ = net.DefaultResolver.LookupHost(ctx, host)
	case *net.Dialer:
		addresses, _ = dialer.Resolver.LookupHost(ctx, host)
	}
	return addresses
}

// findService returns the host and port of a service. If the service is not found, each address of the host is tried,
// because rpcbind answers only for the address family in which it is called.
func findService(
	ctx context.Context, host string, prog, vers uint32, options Options, resolve func(context.Context, string) []string,
) (string, string, error) {
	port, err := findPort(ctx, host, prog, vers, options)
	if !errors.Is(err, ErrNotRegistered) {
		return host, port, err
	}
	ctx, cancel := context.WithTimeout(ctx, otherAddressesTimeout)
	defer cancel()
	if addresses := resolve(ctx, host); len(addresses) > 1 {
		for _, address := range addresses {
			if port, err := findPort(ctx, address, prog, vers, options); err == nil {
				return address, port, nil
			}
		}
	}
	return "", "", err
}

// findPort asks by GETPORT over IPv4, which every port mapper has, and by GETADDR over IPv6 (RFC 1833).
func findPort(ctx context.Context, host string, prog, vers uint32, options Options) (string, error) {
	// The port mappers of some instruments send extra bytes, or do not clear their padding.
	decoding := xdr.Options{AllowNonZeroPadding: true, AllowTrailingBytes: true}
	options = Options{Dialer: options.Dialer, UDP: options.UDP, Decoding: decoding, LastFragmentAfter: portReplyBytes}
	conn, err := Dial(ctx, net.JoinHostPort(host, rpcbindPort), rpcbind, 2, options)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	netid, protocol := "tcp6", uint32(6)
	if options.UDP {
		netid, protocol = "udp6", 17
	}
	var port uint32
	if called := addrPortOf(conn.socket.RemoteAddr()); called.Addr().Is6() {
		// The address also makes the call longer than its reply, which rpcbind may require over UDP.
		wanted := entry{entryKey{prog, vers, netid}, universalAddress(called)}
		port, err = Call(ctx, conn, rpcbind, 3, lookupProc, wanted.write, readPortOfAddress)
	} else {
		port, err = Call(ctx, conn, rpcbind, 2, lookupProc, func(w *xdr.Writer) {
			writeWords(w, prog, vers, protocol, 0)
		}, (*xdr.Reader).Uint32)
	}
	if err == nil && (port == 0 || port > math.MaxUint16) {
		missing := fmt.Errorf("rpcbind on %s has no program %d with version %d for %s", host, prog, vers, options.protocol())
		err = &Error{ErrNotRegistered, false, missing}
	}
	return strconv.Itoa(int(port)), err
}

func readPortOfAddress(r *xdr.Reader) uint32 {
	var high, low uint8
	if _, err := fmt.Sscanf(portAtEnd.FindString(r.Text(128, "address")), ".%d.%d", &high, &low); err != nil {
		return 0
	}
	return uint32(high)<<8 | uint32(low)
}

// lookupFailure returns the error for a failed lookup. It mentions if the program is registered for the other protocol.
func lookupFailure(ctx context.Context, err error, host string, prog, vers uint32, options Options) error {
	var missing *Error
	if options.Dialer == nil && errors.As(err, &missing) && missing.Code == ErrNotRegistered {
		ctx, cancel := context.WithTimeout(ctx, otherProtocolTimeout)
		defer cancel()
		other := Options{UDP: !options.UDP}
		if _, _, err := findService(ctx, host, prog, vers, other, other.resolve); err == nil {
			advice := fmt.Errorf("%w; it is registered for %s, so set Options.UDP to %t", missing.Err, other.protocol(), other.UDP)
			return &Error{ErrNotRegistered, false, advice}
		}
	}
	return failure(ErrConnectFailed, false, err)
}

func (o Options) protocol() string {
	if o.UDP {
		return "UDP"
	}
	return "TCP"
}

// universalAddress formats an address as in RFC 5665 §5.2.3.
func universalAddress(at netip.AddrPort) string {
	return fmt.Sprintf("%s.%d.%d", at.Addr().WithZone(""), at.Port()>>8, at.Port()&0xff)
}

// addrPortOf returns the zero value for an address that is not TCP or UDP. IPv4 addresses are never mapped to IPv6.
func addrPortOf(address net.Addr) netip.AddrPort {
	ip, ok := address.(interface{ AddrPort() netip.AddrPort })
	if !ok {
		return netip.AddrPort{}
	}
	return unmapped(ip.AddrPort())
}

func unmapped(at netip.AddrPort) netip.AddrPort {
	return netip.AddrPortFrom(at.Addr().Unmap(), at.Port())
}
