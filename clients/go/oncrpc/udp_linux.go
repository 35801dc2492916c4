package oncrpc

import (
	"net"
	"syscall"
	"time"
	"unsafe"
)

// reportClosedPorts makes a socket that is not connected fail when the server's port is closed.
func reportClosedPorts(socket *net.UDPConn, isIPv6 bool) {
	enable(socket, isIPv6, syscall.IP_RECVERR, syscall.IPV6_RECVERR)
}

// clearErrorQueue discards the details of reported errors, which would otherwise fill the receive buffer.
func clearErrorQueue(socket *net.UDPConn) {
	withDescriptor(socket, func(fd int) {
		var err error
		for buffer := make([]byte, 1); err == nil; {
			_, _, _, _, err = syscall.Recvmsg(fd, buffer, nil, syscall.MSG_ERRQUEUE|syscall.MSG_DONTWAIT)
		}
	})
}

// hasArrivalTimes is true if datagrams may wait in the socket while a handler runs, because waitingTime knows how long.
const hasArrivalTimes = true

// reportArrivals makes each datagram come with control messages that have its time of arrival and its destination.
func reportArrivals(socket *net.UDPConn, isIPv6 bool) {
	withDescriptor(socket, func(fd int) { syscall.SetsockoptInt(fd, syscall.SOL_SOCKET, syscall.SO_TIMESTAMPNS, 1) })
	enable(socket, isIPv6, syscall.IP_PKTINFO, syscall.IPV6_RECVPKTINFO)
}

// cutArrivalTime splits off the control message with the time of arrival, which Linux puts first.
func cutArrivalTime(control []byte) (arrival *syscall.Timespec, rest []byte) {
	size := syscall.CmsgSpace(int(unsafe.Sizeof(syscall.Timespec{})))
	if len(control) < size || (*syscall.Cmsghdr)(unsafe.Pointer(&control[0])).Level != syscall.SOL_SOCKET {
		return nil, control
	}
	return (*syscall.Timespec)(unsafe.Pointer(&control[syscall.CmsgLen(0)])), control[size:]
}

// waitingTime returns how long ago a datagram arrived.
func waitingTime(control []byte, now time.Time) time.Duration {
	arrival, _ := cutArrivalTime(control)
	if arrival == nil {
		return 0
	}
	return now.Sub(time.Unix(arrival.Unix()))
}

// sourceOfReply turns the control messages of a call into that of its reply, in place. It clears the interface, so that
// the routing table chooses it.
func sourceOfReply(control []byte) []byte {
	_, control = cutArrivalTime(control)
	messages, err := syscall.ParseSocketControlMessage(control)
	if err != nil || len(messages) != 1 {
		return nil
	}
	if info := messages[0].Data; messages[0].Header.Level == syscall.IPPROTO_IP {
		clear(info[:4])
	} else {
		clear(info[16:])
	}
	return control
}

// enable sets a socket option. The socket also works without it, so an error is ignored.
func enable(socket *net.UDPConn, isIPv6 bool, optionOfIPv4, optionOfIPv6 int) {
	withDescriptor(socket, func(fd int) {
		if isIPv6 {
			syscall.SetsockoptInt(fd, syscall.IPPROTO_IPV6, optionOfIPv6, 1)
		} else {
			syscall.SetsockoptInt(fd, syscall.IPPROTO_IP, optionOfIPv4, 1)
		}
	})
}

func withDescriptor(socket *net.UDPConn, use func(fd int)) {
	if raw, err := socket.SyscallConn(); err == nil {
		raw.Control(func(fd uintptr) { use(int(fd)) })
	}
}
