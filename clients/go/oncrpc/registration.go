package oncrpc

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"sundial.example/kv/xdr"
)

const (
	rpcbindSocket       = "unix:/run/rpcbind.sock"
	registrationTimeout = 5 * time.Second
	// The procedures of rpcbind version 3 (RFC 1833 §2.2.1).
	setProc, unsetProc, dumpProc = 1, 2, 4
	rpcbTextBytesMax             = 1024
)

type entryKey struct {
	prog, vers uint32
	netid      string
}

// entry is a row of rpcbind's table.
type entry struct {
	entryKey
	// address is a universal address.
	address string
}

func (e entry) write(w *xdr.Writer) {
	writeWords(w, e.prog, e.vers)
	// The last string is the owner, which rpcbind determines itself.
	for _, text := range []string{e.netid, e.address, ""} {
		w.Text(text, rpcbTextBytesMax, "rpcb")
	}
}

// addrPort returns the zero value if the address is not an IP address with a port.
func (e entry) addrPort() netip.AddrPort {
	portText := portAtEnd.FindString(e.address)
	ip, err := netip.ParseAddr(strings.TrimSuffix(e.address, portText))
	var high, low uint8
	if _, portErr := fmt.Sscanf(portText, ".%d.%d", &high, &low); err != nil || portErr != nil {
		return netip.AddrPort{}
	}
	return netip.AddrPortFrom(ip, uint16(high)<<8|uint16(low))
}

func readEntries(r *xdr.Reader) map[entry]bool {
	entries := map[entry]bool{}
	for r.Bool() {
		key := entryKey{r.Uint32(), r.Uint32(), r.Text(rpcbTextBytesMax, "netid")}
		entries[entry{key, r.Text(rpcbTextBytesMax, "address")}] = true
		r.Text(rpcbTextBytesMax, "owner")
	}
	return entries
}

// entriesAt returns the entries for one transport, or none if the address is the zero value.
func entriesAt(services []*Service, protocol string, at netip.AddrPort) (entries []entry) {
	for _, service := range services {
		add := func(netid string, ip netip.Addr) {
			address := universalAddress(netip.AddrPortFrom(ip, at.Port()))
			entries = append(entries, entry{entryKey{service.prog, service.vers, netid}, address})
		}
		if at.Addr().Is4() {
			add(protocol, at.Addr())
		}
		if at.Addr().Is6() {
			add(protocol+"6", at.Addr())
		}
		if at.Addr() == netip.IPv6Unspecified() {
			add(protocol, netip.IPv4Unspecified())
		}
	}
	return entries
}

// registration is a server's entries in the rpcbind of this machine.
type registration struct {
	entries []entry
	log     *serverLog
}

// live has the newest registration of each entry that this process serves. Its lock is held during each change.
var live = struct {
	sync.Mutex
	owners map[entryKey]*registration
}{owners: map[entryKey]*registration{}}

// add adds all entries or none, and only warns if there is no rpcbind. The entries of servers that have stopped are
// replaced. With replaces, so are those of running servers.
func (r *registration) add(replaces bool) error {
	live.Lock()
	defer live.Unlock()
	conn, err := dialLocalRpcbind()
	if err != nil {
		r.log.Warn("serving without a registration, so clients must know the port: no rpcbind", "error", err)
		return nil
	}
	defer conn.Close()
	if replaces {
		err = r.replaceEntries(conn)
	} else {
		err = r.addEntries(conn)
	}
	if err != nil {
		// The first error matters more than a failure of the rollback.
		removeEntries(conn, r.entries)
		return err
	}
	for _, own := range r.entries {
		live.owners[own.entryKey] = r
	}
	return nil
}

// remove removes the entries, except those that a newer server has taken over. It only warns if that fails.
func (r *registration) remove() {
	live.Lock()
	defer live.Unlock()
	entries := r.release()
	if len(entries) == 0 {
		return
	}
	conn, err := dialLocalRpcbind()
	if err == nil {
		defer conn.Close()
		err = removeEntries(conn, entries)
	}
	if err != nil {
		r.log.Warn("cannot remove the registration from rpcbind", "error", err)
	}
}

func (r *registration) serves(key entryKey) bool {
	return slices.ContainsFunc(r.entries, func(own entry) bool { return own.entryKey == key })
}

func (r *registration) addEntries(conn *Conn) error {
	for _, own := range r.entries {
		isDone, err := callRpcbind(conn, setProc, own.write, (*xdr.Reader).Bool)
		if err == nil && !isDone {
			err = replaceStaleEntry(conn, own)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func replaceStaleEntry(conn *Conn, own entry) error {
	entries, err := callRpcbind(conn, dumpProc, func(*xdr.Writer) {}, readEntries)
	if err != nil {
		return err
	}
	for present := range entries {
		if present.entryKey != own.entryKey {
			continue
		}
		if err := requireStale(present, own); err != nil {
			return err
		}
		if _, err := callRpcbind(conn, unsetProc, present.write, (*xdr.Reader).Bool); err != nil {
			return err
		}
	}
	return change(conn, setProc, "register", own)
}

// requireStale fails if the server of present is still running.
func requireStale(present, own entry) error {
	at, ownAt := present.addrPort(), own.addrPort()
	// No other server can have this server's port on an overlapping address.
	overlaps := at.Addr() == ownAt.Addr() || at.Addr().IsUnspecified() || ownAt.Addr().IsUnspecified()
	if at.Port() == 0 || (at.Port() == ownAt.Port() && overlaps) {
		return nil
	}
	detail := ""
	switch probeServer(present.entryKey, at) {
	case serverGone:
		return nil
	case serverSilent:
		detail = " but does not respond"
	}
	return &Error{ErrRegistrationRefused, false, fmt.Errorf(
		"cannot register program %d version %d for %s: another server is registered at %s and is still running%s; "+
			"stop it, or set ServerOptions.ReplaceRegistration",
		own.prog, own.vers, own.netid, present.address, detail,
	)}
}

func (r *registration) replaceEntries(conn *Conn) error {
	cleared := map[entryKey]bool{}
	for _, own := range r.entries {
		for _, netid := range []string{"tcp", "udp", "tcp6", "udp6"} {
			key := entryKey{own.prog, own.vers, netid}
			// Another server of this process keeps the transports that this server does not serve.
			if cleared[key] || (live.owners[key] != nil && !r.serves(key)) {
				continue
			}
			cleared[key] = true
			if _, err := callRpcbind(conn, unsetProc, entry{entryKey: key}.write, (*xdr.Reader).Bool); err != nil {
				return err
			}
		}
		if err := change(conn, setProc, "register", own); err != nil {
			return err
		}
	}
	return nil
}

// release returns the entries that no newer server of this process has taken over, and forgets them.
func (r *registration) release() (entries []entry) {
	for _, own := range r.entries {
		if live.owners[own.entryKey] == r {
			delete(live.owners, own.entryKey)
			entries = append(entries, own)
		}
	}
	return entries
}

// dialLocalRpcbind prefers the Unix-domain socket, over which rpcbind can identify the user.
func dialLocalRpcbind() (*Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), registrationTimeout)
	defer cancel()
	if conn, err := Dial(ctx, rpcbindSocket, rpcbind, 3, Options{}); err == nil {
		return conn, nil
	}
	return Dial(ctx, net.JoinHostPort("127.0.0.1", rpcbindPort), rpcbind, 3, Options{})
}

func removeEntries(conn *Conn, entries []entry) error {
	present, err := callRpcbind(conn, dumpProc, func(*xdr.Writer) {}, readEntries)
	for _, own := range entries {
		if err == nil && present[own] {
			err = change(conn, unsetProc, "unregister", own)
		}
	}
	return err
}

func change(conn *Conn, proc uint32, action string, changed entry) error {
	isDone, err := callRpcbind(conn, proc, changed.write, (*xdr.Reader).Bool)
	if err != nil || isDone {
		return err
	}
	return &Error{ErrRegistrationRefused, false, fmt.Errorf(
		"rpcbind refused to %s program %d version %d for %s; if another user owns the entry, remove it as root with rpcinfo -d",
		action, changed.prog, changed.vers, changed.netid,
	)}
}

func callRpcbind[T any](conn *Conn, proc uint32, write func(*xdr.Writer), read func(*xdr.Reader) T) (T, error) {
	ctx, cancel := context.WithTimeout(context.Background(), registrationTimeout)
	defer cancel()
	result, err := Call(ctx, conn, rpcbind, 3, proc, write, read)
	if err != nil {
		err = fmt.Errorf("rpcbind: %w", err)
	}
	return result, err
}
