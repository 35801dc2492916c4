package tcp

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync"
	"time"
)

// lookupPatience is the time within which a working name server responds.
const lookupPatience = 250 * time.Millisecond

// Tests replace lookupHost.
var lookupHost = func(ctx context.Context, name string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, name)
}

// Host remembers the addresses of one host name. It runs one lookup at a time, and uses the previous addresses while
// the name servers are slow or down. The zero value is ready for use.
type Host struct {
	mu      sync.Mutex
	pending *lookup
	known   []string
	// avoided lists the addresses whose servers have failed, with the latest failure last.
	avoided []string
}

// lookup is a query to the resolver. Its error is set when done is closed.
type lookup struct {
	done chan struct{}
	err  error
}

// Dial connects to one of the host's addresses. Concurrent calls share a lookup, so they must share ctx too.
func (h *Host) Dial(ctx context.Context, dial DialFunc, address string) (net.Conn, error) {
	name, port, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	ips, err := h.Resolve(ctx, name)
	if err != nil {
		return nil, err
	}
	return race(ctx, dial, ips, port)
}

// Resolve returns the addresses in the order in which to try them.
func (h *Host) Resolve(ctx context.Context, name string) ([]string, error) {
	isKnown := len(h.ordered()) > 0
	var usePrevious <-chan time.Time
	if isKnown {
		usePrevious = time.After(lookupPatience)
	}
	query := h.startLookup(ctx, name)
	select {
	case <-usePrevious:
	case <-query.done:
		var failure *net.DNSError
		isGone := errors.As(query.err, &failure) && failure.IsNotFound
		if query.err != nil && (isGone || !isKnown) {
			return nil, query.err
		}
	}
	return h.ordered(), nil
}

func (h *Host) startLookup(ctx context.Context, name string) *lookup {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.pending != nil {
		return h.pending
	}
	query := &lookup{done: make(chan struct{})}
	h.pending = query
	go func() {
		defer close(query.done)
		ips, err := lookupHost(ctx, name)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.pending = nil
		if query.err = err; err == nil {
			h.known = ips
		}
	}()
	return query
}

func (h *Host) ordered() []string {
	h.mu.Lock()
	defer h.mu.Unlock()
	ips := slices.Clone(h.known)
	slices.SortStableFunc(ips, func(a, b string) int { return slices.Index(h.avoided, a) - slices.Index(h.avoided, b) })
	return ips
}

// Avoid makes new connections try this address last.
func (h *Host) Avoid(address net.Addr) {
	remote, ok := address.(*net.TCPAddr)
	if !ok {
		return
	}
	ip := remote.AddrPort().Addr().Unmap().String()
	h.mu.Lock()
	defer h.mu.Unlock()
	isObsolete := func(other string) bool { return other == ip || !slices.Contains(h.known, other) }
	h.avoided = append(slices.DeleteFunc(h.avoided, isObsolete), ip)
}

// HasSeveralServers assumes that one IPv4 and one IPv6 address belong to the same server.
func (h *Host) HasSeveralServers() bool {
	ips := h.ordered()
	return len(ips) > 2 || len(ips) == 2 && strings.Contains(ips[0], ":") == strings.Contains(ips[1], ":")
}
