package oncrpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// stockDatagramBytes is the buffer size of libtirpc, whose clients and servers cannot receive a larger datagram.
	stockDatagramBytes = 8800
	datagramBytesMax   = 65507
	// RFC 8085 §3.1.1 advises one second for an unknown round-trip time.
	defaultRetransmitAfter = time.Second
	retransmitAfterMax     = 16 * time.Second
)

// udpSocket is a client's socket. It is not connected, because a server with several addresses may reply from another.
type udpSocket struct {
	*net.UDPConn
	server netip.AddrPort
}

func (s udpSocket) RemoteAddr() net.Addr { return net.UDPAddrFromAddrPort(s.server) }

// udpOutcome is a reply, or the reason why none will come.
type udpOutcome struct {
	reply []byte
	err   error
}

// udpLink sends each call again until its reply arrives. It stays usable after a call has failed.
type udpLink struct {
	socket          udpSocket
	retransmitAfter time.Duration
	xid             atomic.Uint32
	isClosed        atomic.Bool

	mu      sync.Mutex
	waiting map[uint32]chan udpOutcome
}

func newUDPLink(socket udpSocket, retransmitAfter time.Duration) *udpLink {
	l := &udpLink{socket: socket, retransmitAfter: retransmitAfter, waiting: map[uint32]chan udpOutcome{}}
	l.xid.Store(rand.Uint32())
	go l.receive()
	return l
}

// Over UDP, nothing confirms a one-way call.
func (l *udpLink) unconfirmed() (prog, vers uint32, ok bool) { return 0, 0, false }

func (l *udpLink) close() {
	l.isClosed.Store(true)
	l.socket.Close()
}

func (l *udpLink) isOpen() bool { return !l.isClosed.Load() }

func (l *udpLink) post(ctx context.Context, call *callRecord) error {
	defer call.recycle()
	if err := l.checkUsable(ctx); err != nil {
		return err
	}
	finishCall(call.Data, l.xid.Add(1))
	return l.send(call.Data)
}

func (l *udpLink) exchange(ctx context.Context, call *callRecord) ([]byte, error) {
	defer call.recycle()
	if err := l.checkUsable(ctx); err != nil {
		return nil, err
	}
	xid := l.xid.Add(1)
	finishCall(call.Data, xid)
	outcomes := make(chan udpOutcome, 1)
	l.mu.Lock()
	l.waiting[xid] = outcomes
	l.mu.Unlock()
	defer l.forget(xid)
	for delay := l.retransmitAfter; ; delay = min(2*delay, max(l.retransmitAfter, retransmitAfterMax)) {
		if err := l.send(call.Data); err != nil {
			return nil, err
		}
		select {
		case outcome := <-outcomes:
			return outcome.reply, outcome.err
		case <-ctx.Done():
			return nil, &Error{ErrCanceled, true, fmt.Errorf("no reply from %s over UDP: %w", l.socket.server, ctx.Err())}
		// The random part keeps clients that lost their replies together from sending again together.
		case <-time.After(delay + rand.N(delay/2+1)):
		}
	}
}

func (l *udpLink) checkUsable(ctx context.Context) error {
	if ctx.Err() != nil {
		return &Error{ErrCanceled, false, ctx.Err()}
	}
	if !l.isOpen() {
		return &Error{ErrConnectionLost, false, net.ErrClosed}
	}
	return nil
}

func (l *udpLink) send(call []byte) error {
	_, err := l.socket.WriteToUDPAddrPort(call[markBytes:], l.socket.server)
	// With ENOBUFS, the datagram is lost like any other.
	if err == nil || errors.Is(err, syscall.ENOBUFS) {
		return nil
	}
	return l.failure(err)
}

func (l *udpLink) failure(err error) error {
	if errors.Is(err, net.ErrClosed) {
		return &Error{ErrConnectionLost, true, net.ErrClosed}
	}
	clearErrorQueue(l.socket.UDPConn)
	// The error may belong to a later copy of the call than the one that arrived.
	return &Error{ErrConnectFailed, true, fmt.Errorf("%s over UDP: %w", l.socket.server, err)}
}

// forget returns where the outcome of a call goes, or nil if the call no longer waits.
func (l *udpLink) forget(xid uint32) chan udpOutcome {
	l.mu.Lock()
	defer l.mu.Unlock()
	outcomes := l.waiting[xid]
	delete(l.waiting, xid)
	return outcomes
}

func (l *udpLink) receive() {
	buffer := make([]byte, 1<<16)
	for {
		size, sender, err := l.socket.ReadFromUDPAddrPort(buffer)
		if err != nil {
			l.failAll(l.failure(err))
			if errors.Is(err, net.ErrClosed) {
				return
			}
			continue
		}
		if size < 8 || binary.BigEndian.Uint32(buffer[4:]) != msgReply || sender.Port() != l.socket.server.Port() {
			continue
		}
		if outcomes := l.forget(binary.BigEndian.Uint32(buffer)); outcomes != nil {
			outcomes <- udpOutcome{reply: bytes.Clone(buffer[:size])}
		}
	}
}

func (l *udpLink) failAll(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, outcomes := range l.waiting {
		outcomes <- udpOutcome{err: err}
	}
	clear(l.waiting)
}
