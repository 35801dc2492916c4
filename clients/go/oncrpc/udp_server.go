package oncrpc

import (
	"bytes"
	"context"
	"errors"
	"net"
	"net/netip"
	"time"
)

const (
	udpReceiveBufferBytes = 1 << 20
	// udpCallsLimit is the number of concurrent calls, beyond which datagrams wait in the socket.
	udpCallsLimit = 1024
)

// serveUDP answers datagrams until the server stops. The socket stays open for the replies of running calls.
func (s *server) serveUDP(socket *net.UDPConn) {
	// Some systems reject a size above their limit.
	socket.SetReadBuffer(udpReceiveBufferBytes)
	context.AfterFunc(s.serving, func() { socket.SetReadDeadline(time.Now()) })
	s.receiveDatagrams(socket)
}

func (s *server) receiveDatagrams(socket *net.UDPConn) {
	isInCall := false
	defer func() {
		// A handler has ended this goroutine with runtime.Goexit.
		if isInCall {
			s.start(func() { s.receiveDatagrams(socket) })
		}
	}()
	call, control, reply := make([]byte, 1<<16), make([]byte, 128), make([]byte, 0, stockDatagramBytes)
	running := make(chan struct{}, udpCallsLimit)
	for s.serving.Err() == nil {
		size, controlSize, _, sender, err := socket.ReadMsgUDPAddrPort(call, control)
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil:
			// The client sends its call again.
		case s.isConcurrent || !hasArrivalTimes:
			running <- struct{}{}
			call, control := bytes.Clone(call[:size]), bytes.Clone(control[:controlSize])
			s.start(func() {
				defer func() { <-running }()
				s.answerDatagram(socket, call, control, nil, sender)
			})
		default:
			isInCall = true
			s.answerDatagram(socket, call[:size], control[:controlSize], reply, sender)
			isInCall = false
		}
	}
}

func (s *server) answerDatagram(socket *net.UDPConn, call, control, buffer []byte, sender netip.AddrPort) {
	execute := func() []byte {
		reply, _ := s.dispatch(call, buffer, origin{"udp", unmapped(sender), s.limits.UDPReplyBytes, nil})
		if reply == nil {
			return nil
		}
		return reply[markBytes:]
	}
	var reply []byte
	if s.duplicates != nil && isCacheable(call) {
		reply = s.duplicates.replyTo(call, control, sender, execute)
	} else {
		reply = execute()
	}
	if len(reply) == 0 {
		return
	}
	// The reply comes from the address that was called, as firewalls require. A broadcast address cannot be a source.
	if _, _, err := socket.WriteMsgUDPAddrPort(reply, sourceOfReply(control), sender); err != nil {
		socket.WriteToUDPAddrPort(reply, sender)
	}
}
