package oncrpc

import (
	"net"
	"syscall"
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

// reportCalledAddresses makes each datagram come with a control message that has its destination.
func reportCalledAddresses(socket *net.UDPConn, isIPv6 bool) {
	enable(socket, isIPv6, syscall.IP_PKTINFO, syscall.IPV6_RECVPKTINFO)
}

// sourceOfReply turns the control message of a call into that of its reply, in place. It clears the interface, so that
// the routing table chooses it.
func sourceOfReply(control []byte) []byte {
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
