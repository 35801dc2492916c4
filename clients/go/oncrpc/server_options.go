package oncrpc

import (
	"cmp"
	"fmt"
	"log/slog"
	"net/netip"
	"sync"
	"time"

	"sundial.example/kv/xdr"
)

// ServerOptions configures Serve. The zero value serves TCP and UDP on free ports, and registers them.
type ServerOptions struct {
	// Host is the address to listen on. "::" serves both IPv4 and IPv6. The default is every IPv4 address.
	Host string
	// Port is the port for both TCP and UDP. By default, each gets a free port.
	Port uint16
	// NoTCP and NoUDP each leave out a transport.
	NoTCP, NoUDP bool
	// NoRegistration keeps the services out of this machine's rpcbind.
	NoRegistration bool
	// ReplaceRegistration takes the registration from a server that is still running, instead of failing.
	ReplaceRegistration bool
	// NoDuplicateCache runs a retransmitted UDP call again. By default, it gets the reply that it got before.
	NoDuplicateCache bool
	// Concurrent runs handlers in parallel. The calls of one TCP connection still run in order. By default, the server
	// runs one handler at a time, so handlers need no locks.
	Concurrent bool
	// Decoding configures how arguments are decoded. It replaces all of the default, which is ServerDecoding().
	Decoding *xdr.Options
	Limits   ServerLimits
	// Logger receives the errors of handlers, and warnings. The default is slog.Default().
	Logger *slog.Logger
	// OnReady is called once clients can connect. The address of a transport that is not served is the zero value.
	OnReady func(tcp, udp netip.AddrPort)
}

// ServerLimits protects a server from its clients. A zero field has its default.
type ServerLimits struct {
	// RecordBytes is the maximum size of a message over TCP. A larger call closes its connection, and a larger reply
	// becomes SYSTEM_ERR. The default is 128 MiB.
	RecordBytes int
	// UDPReplyBytes is the maximum size of a reply over UDP, up to 65,507. A larger reply becomes SYSTEM_ERR. The
	// default is the 8,800 bytes that libtirpc's clients accept.
	UDPReplyBytes int
	// BufferedBytes is the memory for calls and replies above 64 KiB. At this limit, or when the process has little free
	// memory, such calls wait, but a few may finish. It is lowered to half of GOMEMLIMIT. The default is 256 MiB, and the
	// minimum is twice RecordBytes.
	BufferedBytes int64
	// Connections is the maximum number of connections. At the limit, a new connection replaces the one that has been
	// idle longest. Keep it well below the process's hard limit on open files. The default is 4,096.
	Connections int
	// StallTimeout closes a connection whose partly received call or unsent reply makes no progress for this long.
	// The default is ten minutes. A connection whose room others wait for gets at most 15 seconds. A stall
	// may be noticed a few seconds late.
	StallTimeout time.Duration
	// StopTimeout is how long a stopping server waits for running handlers, and for clients to read their replies.
	// The default is five seconds.
	StopTimeout time.Duration
}

// ServerDecoding returns a copy of the default for ServerOptions.Decoding, in which single fields can be changed. Like
// a C server, it accepts padding that is not zero, and 1,000 levels of nesting.
func ServerDecoding() *xdr.Options {
	return &xdr.Options{DepthLimit: 1000, AllowNonZeroPadding: true}
}

func (l ServerLimits) withDefaults() (ServerLimits, error) {
	if min(l.RecordBytes, l.UDPReplyBytes, l.Connections) < 0 || l.BufferedBytes < 0 || min(l.StallTimeout, l.StopTimeout) < 0 {
		return l, fmt.Errorf("ServerLimits must not be negative; got %+v", l)
	}
	if l.UDPReplyBytes > datagramBytesMax {
		return l, fmt.Errorf("ServerLimits.UDPReplyBytes must be at most %d; got %d", datagramBytesMax, l.UDPReplyBytes)
	}
	l.RecordBytes = cmp.Or(l.RecordBytes, 128<<20)
	l.UDPReplyBytes = cmp.Or(l.UDPReplyBytes, stockDatagramBytes)
	l.BufferedBytes = max(cmp.Or(l.BufferedBytes, 256<<20), 2*int64(l.RecordBytes))
	l.Connections = cmp.Or(l.Connections, 4096)
	l.StallTimeout = cmp.Or(l.StallTimeout, 10*time.Minute)
	l.StopTimeout = cmp.Or(l.StopTimeout, 5*time.Second)
	return l, nil
}

// serverLog is a server's logger.
type serverLog struct {
	*slog.Logger
	mu       sync.Mutex
	warnedAt map[string]time.Time
}

// warnRarely logs each message at most once a minute, so that no client can flood the log.
func (l *serverLog) warnRarely(message string, args ...any) {
	l.mu.Lock()
	isDue := time.Since(l.warnedAt[message]) >= time.Minute
	if isDue {
		l.warnedAt[message] = time.Now()
	}
	l.mu.Unlock()
	if isDue {
		l.Warn(message, args...)
	}
}
