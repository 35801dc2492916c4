package liveness

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

// socket counts the traffic of a connection. It sits below TLS, so it also counts incomplete records.
type socket struct {
	net.Conn
	peer *Peer
	// attempt has opened the socket. It is nil once the handshakes have ended.
	attempt atomic.Pointer[attempt]
	// open is done when the socket is closed. Its cause is the reason.
	open    context.Context
	abandon context.CancelCauseFunc
	// wrote wakes up the monitor of an idle connection.
	wrote chan struct{}

	connectedAt   time.Time
	receivedBytes atomic.Int64
	writtenBytes  atomic.Int64
	// owesReply is true if nothing has arrived since the last write.
	owesReply atomic.Bool
}

func newSocket(ctx context.Context, raw net.Conn, peer *Peer, attempt *attempt) *socket {
	s := &socket{Conn: raw, peer: peer, wrote: make(chan struct{}, 1), connectedAt: time.Now()}
	s.attempt.Store(attempt)
	s.open, s.abandon = context.WithCancelCause(ctx)
	context.AfterFunc(s.open, func() { raw.Close() })
	return s
}

func (s *socket) Read(buffer []byte) (int, error) {
	count, err := s.Conn.Read(buffer)
	if count > 0 {
		// The first response measures the whole path, whereas the TCP handshake may end at a proxy.
		if s.receivedBytes.Load() == 0 {
			s.peer.addRoundTrip(time.Since(s.connectedAt))
		}
		s.receivedBytes.Add(int64(count))
		s.owesReply.Store(false)
		s.peer.signsOfLife.Add(1)
		if attempt := s.attempt.Load(); attempt != nil {
			attempt.onBytes()
		}
	}
	return count, s.explain("read", err)
}

func (s *socket) Write(data []byte) (int, error) {
	// The network connection is closed a moment later, in which the loser of a race would start its TLS handshake.
	if err := s.open.Err(); err != nil {
		return 0, s.explain("write", err)
	}
	s.writtenBytes.Add(int64(len(data)))
	s.owesReply.Store(true)
	select {
	case s.wrote <- struct{}{}:
	default:
	}
	count, err := s.Conn.Write(data)
	return count, s.explain("write", err)
}

func (s *socket) Close() error {
	s.abandon(net.ErrClosed)
	return nil
}

// explain replaces the error of a closed socket with the reason for closing it.
func (s *socket) explain(operation string, err error) error {
	if err == nil || s.open.Err() == nil {
		return err
	}
	return &net.OpError{Op: operation, Err: context.Cause(s.open)}
}

// watchHandshakes reports each silence to the attempt, and gives the socket up in the end. It runs until done is closed.
func (s *socket) watchHandshakes(attempt *attempt, done <-chan struct{}) {
	defer s.attempt.Store(nil)
	isLate, isSilent := false, false
	for silence := time.Duration(0); ; {
		before := s.receivedBytes.Load()
		select {
		case <-done:
			return
		case <-time.After(checkInterval):
		}
		silence += checkInterval
		switch {
		case s.receivedBytes.Load() != before:
			silence, isSilent = 0, false
		case !isSilent && silence >= s.stepTimeout():
			isSilent = true
			s.peer.host.Avoid(s.RemoteAddr())
			attempt.onSilence()
		case isSilent && silence >= s.stepTimeout()+SlowConnectTimeout:
			s.abandon(errServerHangs)
		case !isLate && hasReached(silence, 2*s.peer.pingAfter()):
			isLate = true
			attempt.onLate()
		}
	}
}

// stepTimeout returns how long a round trip of the handshakes may take. Once the server has responded, it gets more
// time, because every attempt that follows a timeout costs it another TLS handshake.
func (s *socket) stepTimeout() time.Duration {
	if s.receivedBytes.Load() == 0 {
		return connectStepTimeout
	}
	return 2*connectStepTimeout + 12*s.peer.RoundTrip()
}

// giveUp closes a silent socket.
func (s *socket) giveUp(reason error) {
	s.peer.host.Avoid(s.RemoteAddr())
	s.abandon(reason)
}
