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

const alpn = "sunrpc"

var hostAndPort = regexp.MustCompile(`^(?:\[(.+)\]|([^:\s\[\],]+))(?::(\d+))?$`)

// Options configures a connection. The zero value means no encryption and no credential.
type Options struct {
	// TLS, if set, requires RPC-with-TLS (RFC 9289). Its ServerName defaults to the host.
	TLS        *tls.Config
	Credential *AuthSys
	// RecordLimit is the maximum size of a call or a reply in bytes. The default is 4 MiB. Over UDP it applies only to
	// calls, cannot exceed 65,507, and defaults to the 8,800 bytes that libtirpc's servers accept.
	RecordLimit int
	// Decoding configures how replies are decoded.
	Decoding xdr.Options
	// LastFragmentAfter is for devices that never set the last-fragment bit. A fragment also ends its record if the
	// record then has at least this many bytes. With 1, each fragment is a record. By default, only the bit ends it.
	LastFragmentAfter int
	// Dialer opens the connection, and also the connection to rpcbind. Use it to set a source address, or to connect
	// through a proxy or a tunnel. It receives the host name unresolved.
	Dialer Dialer
	// ReservedPort uses a source port below 1024, as NFS servers require by default. This needs root or
	// CAP_NET_BIND_SERVICE. Dialer must be nil or a *net.Dialer.
	ReservedPort bool
	// UDP makes the calls over UDP. It cannot be combined with TLS or Dialer.
	UDP bool
	// RetransmitAfter is how long a call over UDP waits for its reply before it is sent again. The delay then doubles.
	// A server without a reply cache executes every copy that arrives. The default is one second.
	RetransmitAfter time.Duration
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
	began := time.Now()
	network := "unix"
	target, isUnix := strings.CutPrefix(address, "unix:")
	if options.UDP {
		if isUnix || options.TLS != nil || options.Dialer != nil {
			return nil, errors.New("Options.UDP cannot be combined with TLS, Dialer or a unix: address")
		}
		return dialUDP(ctx, host, port, prog, vers, credential, options)
	}
	isLookedUp := !isUnix && port == ""
	if !isUnix {
		serviceHost := host
		if isLookedUp {
			if serviceHost, port, err = findService(ctx, host, prog, vers, options, options.resolve); err != nil {
				return nil, lookupFailure(ctx, err, host, prog, vers, options)
			}
		}
		network, target = "tcp", net.JoinHostPort(serviceHost, port)
	}
	socket, err := options.dial(ctx, network, target)
	if err != nil && isLookedUp {
		err = fmt.Errorf("%w; rpcbind lists this port for program %d", err, prog)
	}
	if err == nil && options.TLS != nil {
		socket, err = startTLS(ctx, socket, host, prog, vers, options.TLS.Clone())
	}
	if err != nil {
		return nil, failure(ErrConnectFailed, false, err)
	}
	limit := cmp.Or(options.RecordLimit, 4<<20)
	link := newStreamLink(socket, limit, options.LastFragmentAfter)
	link.noteConnectTime(time.Since(began))
	return &Conn{link: link, socket: socket, credential: credential, callLimit: limit, decoding: options.Decoding}, nil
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
