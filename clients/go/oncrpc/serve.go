package oncrpc

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"
)

// server is the state that the transports of one Serve share.
type server struct {
	dispatcher
	limits ServerLimits
	// duplicates is nil if retransmitted calls run again.
	duplicates *duplicateCache
	// workers counts the goroutines that receive, execute or answer calls.
	workers sync.WaitGroup
}

// Serve serves over TCP and UDP until the context ends. Use signal.NotifyContext to stop on SIGINT and SIGTERM.
//
// The services are registered with this machine's rpcbind. If a server that is still running has registered one of them,
// Serve fails with ErrRegistrationRefused. Without an rpcbind, it logs a warning and serves anyway.
//
// When the context ends, Serve removes the entries, starts no more calls, and returns nil once the running calls are
// answered. After ServerLimits.StopTimeout it cancels the handlers' context, and returns an error.
//
// A handler refuses a call by returning ErrProgUnavail, ErrProcUnavail, ErrGarbageArgs, ErrSystem, an ErrAuth code,
// DenyAuth or VersionMismatch. Any other error, or a panic, is logged and becomes SYSTEM_ERR.
func Serve(ctx context.Context, options ServerOptions, services ...*Service) error {
	s, err := newServer(options, services)
	if err != nil {
		return err
	}
	var stop, abandon context.CancelFunc
	s.serving, stop = context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	s.handling, abandon = context.WithCancel(context.WithoutCancel(ctx))
	defer abandon()

	tcp, udp, err := listen(ctx, options)
	if err != nil {
		return err
	}
	var tcpAddress, udpAddress netip.AddrPort
	if tcp != nil {
		defer tcp.Close()
		tcpAddress = addrPortOf(tcp.Addr())
		s.start(func() { newTCPServer(s).serve(tcp) })
	}
	if udp != nil {
		defer udp.Close()
		udpAddress = addrPortOf(udp.LocalAddr())
		reportArrivals(udp, udpAddress.Addr().Is6())
		s.start(func() { s.serveUDP(udp) })
	}
	registered := &registration{log: s.log}
	if !options.NoRegistration {
		registered.entries = append(entriesAt(services, "tcp", tcpAddress), entriesAt(services, "udp", udpAddress)...)
		if err := registered.add(options.ReplaceRegistration); err != nil {
			return err
		}
	}
	if options.OnReady != nil {
		options.OnReady(tcpAddress, udpAddress)
	}
	<-ctx.Done()
	// The entries go first, because a successor on the same port would have identical entries.
	registered.remove()
	stop()
	return s.waitForWorkers()
}

func newServer(options ServerOptions, services []*Service) (*server, error) {
	if options.NoTCP && options.NoUDP {
		return nil, errors.New("Serve needs a transport, but NoTCP and NoUDP are both set")
	}
	limits, err := options.Limits.withDefaults()
	if err != nil {
		return nil, err
	}
	s := &server{limits: limits}
	s.services = map[programVersion]*Service{}
	s.decoding = *cmp.Or(options.Decoding, ServerDecoding())
	s.log = &serverLog{Logger: cmp.Or(options.Logger, slog.Default()), warnedAt: map[string]time.Time{}}
	s.isConcurrent = options.Concurrent
	if !options.NoDuplicateCache {
		s.duplicates = newDuplicateCache()
	}
	for _, service := range services {
		key := programVersion{service.prog, service.vers}
		if s.services[key] != nil {
			return nil, fmt.Errorf("%s: program %d version %d is served twice", service.name, key.prog, key.vers)
		}
		s.services[key] = service
	}
	return s, nil
}

// listen opens the sockets. It returns nil for a transport that is not served.
func listen(ctx context.Context, options ServerOptions) (tcp *net.TCPListener, udp *net.UDPConn, err error) {
	addresses, err := resolveIPs(ctx, cmp.Or(options.Host, "0.0.0.0"))
	if err != nil {
		return nil, nil, err
	}
	ip := addresses[max(0, slices.IndexFunc(addresses, netip.Addr.Is4))]
	at := netip.AddrPortFrom(ip, options.Port)
	tcpNetwork, udpNetwork := networkOf("tcp", ip), networkOf("udp", ip)
	if ip == netip.IPv6Unspecified() {
		tcpNetwork, udpNetwork = "tcp", "udp"
	}
	if !options.NoTCP {
		if tcp, err = net.ListenTCP(tcpNetwork, net.TCPAddrFromAddrPort(at)); err != nil {
			return nil, nil, err
		}
	}
	if !options.NoUDP {
		if udp, err = net.ListenUDP(udpNetwork, net.UDPAddrFromAddrPort(at)); err != nil && tcp != nil {
			tcp.Close()
		}
	}
	return tcp, udp, err
}

func (s *server) start(work func()) {
	s.workers.Go(func() {
		work()
	})
}

func (s *server) waitForWorkers() error {
	finished := make(chan struct{})
	go func() {
		s.workers.Wait()
		close(finished)
	}()
	select {
	case <-finished:
		return nil
	case <-time.After(s.limits.StopTimeout + lingerTime):
		return fmt.Errorf("calls were still unanswered %v after the stop: %w", s.limits.StopTimeout, context.DeadlineExceeded)
	}
}
