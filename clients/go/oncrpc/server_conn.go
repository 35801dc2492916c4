package oncrpc

import (
	"bufio"
	"bytes"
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
	// uploadReadBytes is the most that a large call reads before it asks for room again.
	uploadReadBytes = 256 << 10
	// contendedStallTimeout replaces ServerLimits.StallTimeout for a connection whose room others wait for.
	contendedStallTimeout = 15 * time.Second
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
	idleSince atomic.Int64
	upload    upload
	// input and output are the memory of a large call and of a large reply.
	input, output buffer
	// inputBytes is how much of input is filled.
	inputBytes int
	// moved is the value whose part of input has been freed, and movedFrom the beginning of that part.
	moved     []byte
	movedFrom *byte
	// expectedBytes is the size of the last large call. The next one begins in a buffer of that size.
	expectedBytes int
	// replyBytes is the size of the reply that counts towards the server's room, or 0.
	replyBytes      int
	isInsideRecord  bool
	hasReadDeadline bool
	// Until a reply has been sent, the peer takes an orderly end as proof that no one-way call was dropped.
	hasReplied, resets bool
}

func newServerConn(server *tcpServer, socket *net.TCPConn) *serverConn {
	c := &serverConn{server: server, socket: socket}
	c.origin = origin{"tcp", addrPortOf(socket.RemoteAddr()), server.limits.RecordBytes, c}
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
	if !c.hasReplied {
		c.resetAtClose(c.isInsideRecord || c.in.Buffered() > 0)
		return
	}
	// Unread input would reset the connection, and the client could lose replies that are still on their way.
	c.socket.CloseWrite()
	c.socket.SetReadDeadline(time.Now().Add(lingerTime))
	io.Copy(io.Discard, c.socket)
}

// resetAtClose chooses how the kernel ends the connection, also if the process dies.
func (c *serverConn) resetAtClose(resets bool) {
	if resets == c.resets {
		return
	}
	if c.resets = resets; resets {
		c.socket.SetLinger(0)
	} else {
		c.socket.SetLinger(-1)
	}
}

func (c *serverConn) answerCalls() error {
	defer c.releaseReply()
	defer c.releaseCall()
	var callBuffer, replyBuffer []byte
	for {
		call, err := c.readCall(callBuffer[:0])
		if err != nil {
			return err
		}
		c.server.room.complete(&c.upload, len(call))
		callBuffer = reusable(call)
		c.idleSince.Store(notIdle)
		c.resetAtClose(!c.hasReplied && c.in.Buffered() > 0)
		reply, err := c.server.dispatch(call, replyBuffer, c.origin)
		if err != nil {
			return err
		}
		c.releaseCall()
		if reply != nil {
			c.hasReplied = true
			c.resetAtClose(false)
			replyBuffer = reusable(reply)
			if err := c.writeReply(reply); err != nil {
				return err
			}
		}
		c.releaseReply()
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
		if record, err = c.readFragment(record, length); err != nil || mark&lastFragment != 0 {
			return record, err
		}
	}
}

func (c *serverConn) readFragment(record []byte, length int) ([]byte, error) {
	for end := len(record) + length; len(record) < end; {
		readTo := uncountedBytes
		if len(record) >= uncountedBytes {
			c.idleSince.Store(notIdle)
			c.server.room.grow(&c.upload, len(record))
			readTo = len(record) + uploadReadBytes
		}
		if len(record) == cap(record) {
			record = c.grow(record, end)
		}
		count, err := c.in.Read(record[len(record):min(end, cap(record), readTo)])
		if err != nil {
			return nil, err
		}
		record = record[:len(record)+count]
		c.inputBytes = len(record)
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
	if stalled >= contendedStallTimeout && c.isInTheWay() {
		return violation{fmt.Errorf("it made no progress for %v, and %w", stalled, errBuffersFull)}
	}
	return nil
}

// isInTheWay reports whether this connection holds room that is wanted.
func (c *serverConn) isInTheWay() bool {
	return (c.replyBytes > 0 || c.upload.heldBytes > 0) && c.server.room.isWanted()
}

// grow returns the record in a larger buffer. Its current fragment ends at end.
func (c *serverConn) grow(record []byte, end int) []byte {
	if end <= uncountedBytes/2 {
		return append(make([]byte, 0, min(max(2*len(record), smallFragmentBytes), uncountedBytes/2)), record...)
	}
	return c.server.buffers.grow(&c.input, record, max(len(record)+1, c.expectedBytes))
}

// lendTo lets a call's reader return the input before the handler runs, and its writer borrow the output.
func (c *serverConn) lendTo(call *servedCall) {
	if c.input.memory != nil {
		call.args.Borrow(c)
	}
	call.reply.Borrow(c)
}

// MoveValue keeps a call from being in memory twice while memory is short. The previous call's arguments are still
// there as garbage, because only this allocation starts their collection.
func (c *serverConn) MoveValue(source []byte) []byte {
	if c.movedFrom == &source[0] {
		return bytes.Clone(c.moved)
	}
	if c.moved != nil || !c.server.room.isShortOf(copies*int64(len(source))) {
		return bytes.Clone(source)
	}
	c.moved, c.movedFrom = moveOut(source), &source[0]
	return c.moved
}

// ReturnInput frees the memory of a large call, whose arguments are copies.
func (c *serverConn) ReturnInput() {
	c.moved, c.movedFrom = nil, nil
	c.expectedBytes = c.inputBytes
	c.server.buffers.give(&c.input, c.inputBytes)
	c.server.room.start(&c.upload)
}

// GrowOutput leaves room for the fields behind a large value too.
func (c *serverConn) GrowOutput(data []byte, more int) []byte {
	if more <= largeValueBytes {
		return data
	}
	return c.server.buffers.grow(&c.output, data, len(data)+more+smallFragmentBytes)
}

func (c *serverConn) releaseCall() {
	c.moved, c.movedFrom = nil, nil
	c.server.buffers.give(&c.input, c.inputBytes)
	c.server.room.release(&c.upload)
}

// holdReply counts a reply if it is large, and reports whether it is.
func (c *serverConn) holdReply(size int) bool {
	if size <= uncountedBytes {
		return false
	}
	c.replyBytes = size
	c.server.room.holdReply(int64(size))
	return true
}

func (c *serverConn) releaseReply() {
	c.server.buffers.give(&c.output, c.replyBytes)
	if c.replyBytes > 0 {
		c.server.room.releaseReply(int64(c.replyBytes))
		c.replyBytes = 0
	}
}
