package oncrpc

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"os"
	"sync/atomic"
	"time"
)

const (
	readBufferBytes = 8 << 10
	// A connection may hold this much without counting towards ServerLimits.BufferedBytes.
	uncountedBytes = 64 << 10
	// Small fragments cost CPU time out of proportion to their size, so their number is limited.
	smallFragmentBytes, smallFragmentsLimit = 512, 1024
	// contendedStallTimeout replaces ServerLimits.StallTimeout for a connection that has a share of full buffers.
	contendedStallTimeout = 5 * time.Second
	// lingerTime is how long input is discarded before a connection is closed.
	lingerTime = 50 * time.Millisecond
	notIdle    = math.MaxInt64
)

// violation is the reason why the server closes a connection.
type violation struct{ error }

var errBuffersFull = errors.New("the server's buffers are full (ServerLimits.BufferedBytes)")

// serverConn answers a client's calls in order. While a reply is unsent, it neither reads nor starts calls.
type serverConn struct {
	server *tcpServer
	socket *net.TCPConn
	in     *bufio.Reader
	origin origin
	// idleSince is a time of tcpServer.activity, or notIdle while a call waits for memory, runs or is answered.
	idleSince       atomic.Int64
	share           bufferShare
	isInsideRecord  bool
	hasReadDeadline bool
}

func newServerConn(server *tcpServer, socket *net.TCPConn) *serverConn {
	c := &serverConn{server: server, socket: socket}
	c.origin = origin{"tcp", addrPortOf(socket.RemoteAddr()), server.limits.RecordBytes, c}
	c.share.abort = c.dropReply
	c.in = bufio.NewReaderSize(c, readBufferBytes)
	c.markIdle()
	c.renewWriteDeadline()
	return c
}

func (c *serverConn) markIdle() { c.idleSince.Store(c.server.activity.Add(1)) }

func (c *serverConn) serve() {
	defer context.AfterFunc(c.server.serving, func() { c.socket.SetReadDeadline(time.Now()) })()
	defer context.AfterFunc(c.server.handling, func() { c.socket.Close() })()
	err := c.answerCalls()
	c.markIdle()
	if err == errNotACall || errors.As(err, new(violation)) {
		c.server.log.warnRarely("closed a connection", "peer", c.origin.peer, "reason", err)
	}
	// Unread input would reset the connection, and the client could lose replies that are still on their way.
	c.socket.CloseWrite()
	c.socket.SetReadDeadline(time.Now().Add(lingerTime))
	io.Copy(io.Discard, c.socket)
}

func (c *serverConn) answerCalls() error {
	defer c.hold(0)
	var callBuffer, replyBuffer []byte
	for {
		call, err := c.readCall(callBuffer[:0])
		if err != nil {
			return err
		}
		callBuffer = reusable(call)
		c.idleSince.Store(notIdle)
		reply, err := c.server.dispatch(call, replyBuffer, c.origin)
		if err != nil {
			return err
		}
		if reply != nil {
			replyBuffer = reusable(reply)
			if err := c.writeReply(reply); err != nil {
				return err
			}
		}
		c.hold(0)
		c.markIdle()
	}
}

// reusable returns a buffer if it is small enough for an idle connection to keep.
func reusable(buffer []byte) []byte {
	if cap(buffer) > uncountedBytes/2 {
		return nil
	}
	return buffer
}

// readCall appends the next record (RFC 5531 §11). It takes memory as bytes arrive, whatever a record mark announces.
func (c *serverConn) readCall(record []byte) ([]byte, error) {
	c.isInsideRecord = false
	if _, err := c.in.Peek(1); err != nil {
		return nil, err
	}
	c.isInsideRecord = true
	for smallFragments := 0; ; {
		header, err := c.in.Peek(markBytes)
		if err != nil {
			return nil, err
		}
		mark := binary.BigEndian.Uint32(header)
		c.in.Discard(markBytes)
		length := int(mark &^ lastFragment)
		if limit := c.server.limits.RecordBytes; length > limit-len(record) {
			return nil, violation{fmt.Errorf("the call exceeds the limit of %d bytes (ServerLimits.RecordBytes)", limit)}
		}
		if length < smallFragmentBytes {
			smallFragments++
		}
		if mark == 0 || smallFragments > smallFragmentsLimit {
			return nil, violation{errors.New("the call has an empty fragment, or too many small fragments")}
		}
		isLast := mark&lastFragment != 0
		if record, err = c.readFragment(record, length, isLast); err != nil || isLast {
			return record, err
		}
	}
}

func (c *serverConn) readFragment(record []byte, length int, isLast bool) ([]byte, error) {
	for end := len(record) + length; len(record) < end; {
		if len(record) == cap(record) {
			size := min(max(2*len(record), smallFragmentBytes), c.server.limits.RecordBytes)
			if isLast && size > uncountedBytes {
				size = min(size, end)
			}
			c.reserve(size)
			record = append(make([]byte, 0, size), record...)
		}
		count, err := c.in.Read(record[len(record):min(end, cap(record))])
		if err != nil {
			return nil, err
		}
		record = record[:len(record)+count]
	}
	return record, nil
}

// Read reads from the socket. It has a deadline only inside a record.
func (c *serverConn) Read(into []byte) (int, error) {
	if c.isInsideRecord {
		c.markIdle()
	}
	for stalled := c.stallPeriod(); ; stalled += c.stallPeriod() {
		count, err := c.readOnce(into)
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) || c.server.serving.Err() != nil {
			return count, err
		}
		if err := c.checkStall(stalled); err != nil {
			return 0, err
		}
	}
}

func (c *serverConn) readOnce(into []byte) (int, error) {
	if c.isInsideRecord {
		c.socket.SetReadDeadline(time.Now().Add(c.stallPeriod()))
	} else if c.hasReadDeadline {
		c.socket.SetReadDeadline(time.Time{})
	}
	c.hasReadDeadline = c.isInsideRecord
	// This check comes last, because the lines above may have replaced the deadline that a stop has set.
	if c.server.serving.Err() != nil {
		return 0, errStopping
	}
	return c.socket.Read(into)
}

func (c *serverConn) writeReply(reply []byte) error {
	binary.BigEndian.PutUint32(reply, lastFragment|uint32(len(reply)-markBytes))
	// Setting a deadline for each reply is costly, so the deadline is renewed only when it has passed.
	for stalled := time.Duration(0); ; stalled += c.stallPeriod() {
		count, err := c.socket.Write(reply)
		if !errors.Is(err, os.ErrDeadlineExceeded) {
			return err
		}
		if count > 0 {
			stalled = 0
		}
		if err := c.checkStall(stalled); err != nil {
			return err
		}
		reply = reply[count:]
		c.renewWriteDeadline()
	}
}

func (c *serverConn) renewWriteDeadline() {
	c.socket.SetWriteDeadline(time.Now().Add(c.stallPeriod()))
}

// stallPeriod is the time between two checks of a connection that makes no progress.
func (c *serverConn) stallPeriod() time.Duration {
	return min(c.server.limits.StallTimeout, time.Second)
}

// checkStall fails if the connection must be closed after this time without progress.
func (c *serverConn) checkStall(stalled time.Duration) error {
	if timeout := c.server.limits.StallTimeout; stalled >= timeout {
		return violation{fmt.Errorf("it made no progress for %v (ServerLimits.StallTimeout)", timeout)}
	}
	if stalled >= contendedStallTimeout && c.share.bytes > 0 && c.server.buffers.isFull() {
		return violation{fmt.Errorf("it made no progress for %v, and %w", stalled, errBuffersFull)}
	}
	return nil
}

// reserve waits until the connection's call may grow to this size. Meanwhile, TCP holds back the client's data.
func (c *serverConn) reserve(size int) {
	if size > uncountedBytes {
		c.idleSince.Store(notIdle)
		c.server.buffers.reserve(&c.share, size)
	}
}

// hold records that the connection holds only a reply of this size.
func (c *serverConn) hold(size int) {
	if size > uncountedBytes {
		c.server.buffers.settle(&c.share, int64(size))
	} else if c.share.bytes > 0 {
		c.server.buffers.settle(&c.share, 0)
	}
}

func (c *serverConn) dropReply() {
	c.server.log.warnRarely("closed a connection", "peer", c.origin.peer, "reason", errBuffersFull)
	c.socket.Close()
}
