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
	// firstReservationBytes is the first step of a large call whose size is unknown. Most such calls need no second.
	firstReservationBytes = 1 << 20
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
	// replyBytes is the size of the reply that counts towards the server's room, or 0.
	replyBytes      int64
	isInsideRecord  bool
	hasReadDeadline bool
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
	// Unread input would reset the connection, and the client could lose replies that are still on their way.
	c.socket.CloseWrite()
	c.socket.SetReadDeadline(time.Now().Add(lingerTime))
	io.Copy(io.Discard, c.socket)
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
		if c.upload.reservedBytes > 0 {
			c.server.uploads.complete(&c.upload, int64(len(call)))
		}
		callBuffer = reusable(call)
		c.idleSince.Store(notIdle)
		reply, err := c.server.dispatch(call, replyBuffer, c.origin)
		if err != nil {
			return err
		}
		c.releaseCall()
		if reply != nil {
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
		isLast := mark&lastFragment != 0
		if record, err = c.readFragment(record, length, isLast); err != nil || isLast {
			return record, err
		}
	}
}

func (c *serverConn) readFragment(record []byte, length int, isLast bool) ([]byte, error) {
	for end := len(record) + length; len(record) < end; {
		if len(record) == cap(record) {
			limit := c.server.limits.RecordBytes
			if isLast && end > uncountedBytes {
				limit = end
			}
			record = c.grow(record, limit)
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
	if stalled >= contendedStallTimeout && c.isInTheWay() {
		return violation{fmt.Errorf("it made no progress for %v, and %w", stalled, errBuffersFull)}
	}
	return nil
}

// isInTheWay reports whether other connections wait for room that this one holds.
func (c *serverConn) isInTheWay() bool {
	if c.replyBytes > 0 {
		return c.server.replies.isWanted.Load()
	}
	return c.upload.reservedBytes > 0 && c.server.uploads.isWanted()
}

// grow returns the record in a buffer of twice its size, but at most limit. A large call first waits for room.
func (c *serverConn) grow(record []byte, limit int) []byte {
	size := min(max(2*len(record), smallFragmentBytes), limit)
	if size <= uncountedBytes {
		return append(make([]byte, 0, size), record...)
	}
	if int64(size) > c.upload.reservedBytes {
		c.idleSince.Store(notIdle)
		c.server.uploads.reserve(&c.upload, int64(min(max(size, firstReservationBytes), limit)))
	}
	oldBytes := int64(len(record))
	record = append(make([]byte, 0, size), record...)
	c.server.garbage.add(oldBytes)
	return record
}

// releaseCall frees the room of a large call. Its record and the decoded copy are then garbage.
func (c *serverConn) releaseCall() {
	if bytes := c.upload.reservedBytes; bytes > 0 {
		c.server.garbage.add(2 * bytes)
		c.server.uploads.release(&c.upload)
	}
}

// holdReply counts a reply if it is large, and reports whether it is. The handler's result is then garbage.
func (c *serverConn) holdReply(size int) bool {
	if size <= uncountedBytes {
		return false
	}
	c.replyBytes = int64(size)
	c.server.replies.add(c.replyBytes)
	c.server.garbage.add(c.replyBytes)
	return true
}

func (c *serverConn) releaseReply() {
	if c.replyBytes > 0 {
		c.server.garbage.add(c.replyBytes)
		c.server.replies.remove(c.replyBytes)
		c.replyBytes = 0
	}
}
