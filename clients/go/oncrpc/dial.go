package oncrpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"sundial.example/kv/internal/tcp"
	"sundial.example/kv/xdr"
)

const rpcbind, rpcbindPort, alpn = 100000, "111", "sunrpc"

// otherAddressesTimeout limits the search at a host's other addresses, which may be unreachable.
const otherAddressesTimeout = 5 * time.Second

var (
	hostAndPort = regexp.MustCompile(`^(?:\[(.+)\]|([^:\s\[\],]+))(?::(\d+))?$`)
	portAtEnd   = regexp.MustCompile(`\.\d+\.\d+$`)
)

// Options configures a connection. The zero value means no encryption and no credential.
type Options struct {
	// TLS, if set, requires RPC-with-TLS (RFC 9289). Its ServerName defaults to the host.
	TLS        *tls.Config
	Credential *AuthSys
	// RecordLimit is the maximum size of a call or a reply in bytes. The default is 4 MiB.
	RecordLimit int
	// Decoding configures how replies are decoded.
	Decoding xdr.Options
	// LastFragmentAfter is for devices that never set the last-fragment bit. A fragment also ends its record if the
	// record then has at least this many bytes. With 1, each fragment is a record. By default, only the bit ends it.
	LastFragmentAfter int
	// Dialer opens the connection, and also the connection to rpcbind. Use it to set a source address, or to connect
	// through a proxy or a tunnel. It receives the host name unresolved.
	Dialer Dialer
	// ReservedPort uses a TCP source port below 1024, as NFS servers require by default. This needs root or
	// CAP_NET_BIND_SERVICE. Dialer must be nil or a *net.Dialer.
	ReservedPort bool
}

// Dialer opens connections. A *net.Dialer is a Dialer. The network is "tcp" or "unix".
type Dialer interface {
	DialContext(ctx context.Context, network, address string) (net.Conn, error)
}

// dial opens the socket.
func (o Options) dial(ctx context.Context, network, address string) (net.Conn, error) {
	if !o.ReservedPort || network != "tcp" {
		if o.Dialer != nil {
			return o.Dialer.DialContext(ctx, network, address)
		}
		return tcp.Racing(new(net.Dialer).DialContext)(ctx, network, address)
	}
	switch dialer := o.Dialer.(type) {
	case nil:
		return tcp.Racing(fromReservedPort(net.Dialer{}))(ctx, network, address)
	case *net.Dialer:
		return fromReservedPort(*dialer)(ctx, network, address)
	default:
		return nil, fmt.Errorf("with ReservedPort, Dialer must be nil or a *net.Dialer; got %T", dialer)
	}
}

// Dial connects to "host:port" or "unix:PATH". Given only "host", it looks up the program's port with that host's
// rpcbind. The context applies only to connecting.
func Dial(ctx context.Context, address string, prog, vers uint32, options Options) (*Conn, error) {
	credential, err := xdr.Marshal(writeCredential, options.Credential)
	if err != nil {
		return nil, err
	}
	host, port, err := SplitAddress(address)
	if err != nil {
		return nil, err
	}
	network := "unix"
	target, isUnix := strings.CutPrefix(address, "unix:")
	if !isUnix {
		serviceHost := host
		if port == "" {
			if serviceHost, port, err = findService(ctx, host, prog, vers, options, options.resolve); err != nil {
				return nil, failure(ErrConnectFailed, false, err)
			}
		}
		network, target = "tcp", net.JoinHostPort(serviceHost, port)
	}
	socket, err := options.dial(ctx, network, target)
	if err == nil && options.TLS != nil {
		socket, err = startTLS(ctx, socket, host, prog, vers, options.TLS.Clone())
	}
	if err != nil {
		return nil, failure(ErrConnectFailed, false, err)
	}
	return newConn(socket, credential, options), nil
}

// SplitAddress splits an address for Dial into host and port. The port is empty if the address has none.
func SplitAddress(address string) (host, port string, err error) {
	if strings.HasPrefix(address, "unix:") {
		return "localhost", "", nil
	}
	if match := hostAndPort.FindStringSubmatch(address); match != nil {
		if number, err := strconv.ParseUint(cmp.Or(match[3], "1"), 10, 16); err == nil && number > 0 {
			return match[1] + match[2], match[3], nil
		}
	}
	return "", "", fmt.Errorf("%q is not host:port, [IPv6]:port, host or unix:PATH", address)
}

// startTLS follows RFC 9289 §4.1. It closes the socket if it fails.
func startTLS(
	ctx context.Context, socket net.Conn, host string, prog, vers uint32, config *tls.Config,
) (_ net.Conn, err error) {
	stop := context.AfterFunc(ctx, func() { socket.Close() })
	defer func() {
		if !stop() {
			err = &Error{ErrCanceled, false, ctx.Err()}
		} else if err != nil {
			socket.Close()
		}
	}()
	probe := beginCall(prog, vers, 0, authTLS).Data
	finishCall(probe, 1)
	if _, err = socket.Write(probe); err != nil {
		return nil, err
	}
	reply, err := readRecord(socket, 1024)
	if err != nil {
		return nil, err
	}
	if verifier, _ := readHeader(xdr.NewReader(reply)); verifier != "STARTTLS" {
		return nil, &Error{ErrTLSFailed, false, errors.New("the server does not offer TLS")}
	}
	// Certificates do not contain the zone of a link-local address.
	withoutZone, _, _ := strings.Cut(host, "%")
	config.ServerName = cmp.Or(config.ServerName, withoutZone)
	config.MinVersion, config.NextProtos = tls.VersionTLS13, []string{alpn}
	secured := tls.Client(socket, config)
	if err = secured.Handshake(); err == nil && secured.ConnectionState().NegotiatedProtocol != alpn {
		err = errors.New("the server did not negotiate the ALPN protocol sunrpc")
	}
	if err == nil && !config.InsecureSkipVerify {
		// RFC 9289 §5.2.1 forbids wildcards.
		exact := *secured.ConnectionState().PeerCertificates[0]
		exact.DNSNames = slices.DeleteFunc(slices.Clone(exact.DNSNames), func(name string) bool {
			return strings.Contains(name, "*")
		})
		err = exact.VerifyHostname(config.ServerName)
	}
	isBroken := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || errors.As(err, new(*net.OpError))
	if err != nil && !isBroken {
		return nil, &Error{ErrTLSFailed, false, err}
	}
	return secured, err
}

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
	options = Options{Dialer: options.Dialer, Decoding: decoding, LastFragmentAfter: portReplyBytes}
	conn, err := Dial(ctx, net.JoinHostPort(host, rpcbindPort), rpcbind, 2, options)
	if err != nil {
		return "", err
	}
	defer conn.Close()
	// The protocol and a port; or the netid, an address and an owner.
	version, rest, read := uint32(2), "\x00\x00\x00\x06\x00\x00\x00\x00", (*xdr.Reader).Uint32
	if remote, ok := conn.socket.RemoteAddr().(*net.TCPAddr); ok && remote.IP.To4() == nil {
		version, rest, read = 3, "\x00\x00\x00\x04tcp6\x00\x00\x00\x00\x00\x00\x00\x00", readPortOfAddress
	}
	port, err := Call(ctx, conn, rpcbind, version, 3, func(w *xdr.Writer) {
		w.Uint32(prog)
		w.Uint32(vers)
		w.FixedOpaque([]byte(rest))
	}, read)
	if err == nil && port == 0 {
		err = &Error{ErrNotRegistered, false, fmt.Errorf("rpcbind on %s has no program %d with version %d", host, prog, vers)}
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
