package oncrpc

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"

	"sundial.example/kv/internal/tcp"
)

const (
	// Linux's NFS client uses the same range. Lower ports belong to well-known services.
	firstReservedPort = 665
	lastReservedPort  = 1023
	blacklistFile     = "/etc/bindresvport.blacklist"
	// errAddrInUseOnWindows is WSAEADDRINUSE, which does not match syscall.EADDRINUSE.
	errAddrInUseOnWindows = syscall.Errno(10048)
)

// reservedPorts lists the ports that a client may use. The blacklist has one port per line, and "#" starts a comment.
func reservedPorts(blacklist string) []int {
	// These are the ports of kadmin, spamd, rsync, FTPS, IMAPS and POP3S.
	excluded := []int{749, 783, 873, 989, 990, 993, 995}
	for line := range strings.SplitSeq(strings.TrimPrefix(blacklist, "\uFEFF"), "\n") {
		var port int
		if _, err := fmt.Sscanf(line, "%d", &port); err == nil {
			excluded = append(excluded, port)
		}
	}
	var ports []int
	for port := firstReservedPort; port <= lastReservedPort; port++ {
		if !slices.Contains(excluded, port) {
			ports = append(ports, port)
		}
	}
	return ports
}

// fromReservedPort returns a dialer with the settings of template that binds each connection to a free reserved port.
func fromReservedPort(template net.Dialer) tcp.DialFunc {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		var local net.TCPAddr
		if configured, ok := template.LocalAddr.(*net.TCPAddr); ok && configured != nil {
			local = *configured
		}
		return withReservedPort(func(port int) (net.Conn, error) {
			dialer := template
			dialer.LocalAddr = &net.TCPAddr{IP: local.IP, Zone: local.Zone, Port: port}
			return dialer.DialContext(ctx, network, address)
		})
	}
}

// withReservedPort calls open with reserved ports, until it finds a free port.
func withReservedPort[T any](open func(port int) (T, error)) (none T, _ error) {
	// Many systems have no blacklist.
	blacklist, _ := os.ReadFile(blacklistFile)
	ports := reservedPorts(string(blacklist))
	for _, index := range rand.Perm(len(ports)) {
		socket, err := open(ports[index])
		if errors.Is(err, syscall.EACCES) {
			return none, fmt.Errorf("a reserved port requires root or CAP_NET_BIND_SERVICE: %w", err)
		}
		if !errors.Is(err, syscall.EADDRINUSE) && !errors.Is(err, errAddrInUseOnWindows) {
			return socket, err
		}
	}
	return none, errors.New("all reserved ports are in use, or are listed in " + blacklistFile)
}
