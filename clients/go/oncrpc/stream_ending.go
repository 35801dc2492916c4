package oncrpc

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"log/slog"
	"net"
	"time"
)

const (
	// resetWaitMax is the longest wait for the reset with which a closed socket answers a call.
	resetWaitMax = time.Second
	// silentPeerLinger is the wait after a few calls to a peer that has never replied. Such a peer need not close its side.
	silentPeerLinger = 2 * time.Second
	// A new TCP connection sends about sentAtOnceBytes without waiting for the peer. More can stay in the kernel for long.
	sentAtOnceBytes = 14 << 10
)

// errOrderlyEnd is the cause with which a connection ends if its peer has read all calls, and has closed its side.
var errOrderlyEnd = fmt.Errorf("%w", io.EOF)

type halfCloser interface{ CloseWrite() error }

// streamEnding is what a streamLink needs to confirm one-way calls to a peer that may never reply. It ends the stream
// instead of calling procedure 0. A peer that closes with unread calls resets the connection.
type streamEnding struct {
	resetWait   time.Duration
	postedAt    time.Time
	postedBytes int
	// hasExchanged is true after a normal call or a reply.
	hasExchanged, isLastAnswered bool
	// hasEnded is true once this side has closed.
	hasEnded bool
}

func (e *streamEnding) notePost(bytes int) {
	e.postedAt = time.Now()
	e.postedBytes += bytes
	e.isLastAnswered = false
}

// noteConnectTime takes the time of connecting, which is at least one round trip.
func (c *streamLink) noteConnectTime(elapsed time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ending.resetWait = min(2*elapsed, resetWaitMax)
}

func (c *streamLink) currentEnding() streamEnding {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ending
}

// isSilent reports whether this is a socket with only one-way calls, whose peer has sent nothing.
func (c *streamLink) isSilent() bool {
	_, isSecured := c.socket.(*tls.Conn)
	_, canEnd := c.socket.(halfCloser)
	ending := c.currentEnding()
	return canEnd && !isSecured && ending.postedBytes > 0 && !ending.hasExchanged
}

// causeOfEOF returns errOrderlyEnd if a peer that has closed its side has also read all one-way calls.
func (c *streamLink) causeOfEOF() error {
	if !c.currentEnding().hasEnded && !c.isSilent() {
		return io.EOF
	}
	return cmp.Or(c.awaitResetOnce(), errOrderlyEnd)
}

// awaitReset fails unless the calls so far have reached an open socket. A peer that closed before they arrived resets
// the connection, but only after its orderly end, so it takes a write to notice that.
func (c *streamLink) awaitReset() error {
	before := c.currentEnding()
	time.Sleep(time.Until(before.postedAt.Add(before.resetWait)))
	if _, isUnix := c.socket.(*net.UnixConn); !isUnix {
		if _, err := c.socket.Write(nil); err != nil {
			return err
		}
	}
	if c.currentEnding().postedBytes != before.postedBytes {
		return io.EOF
	}
	return nil
}

func (c *streamLink) closeWrite() {
	if err := c.awaitResetOnce(); err != nil {
		c.end(err)
		return
	}
	c.mu.Lock()
	c.ending.hasEnded = true
	c.mu.Unlock()
	// The receiver reports a failure of the socket.
	c.socket.(halfCloser).CloseWrite()
}

// endInOrder closes the sending side, and waits for the peer's.
func (c *streamLink) endInOrder(ctx context.Context) error {
	// This can block behind a cancelled call that is still being written.
	go c.closeWrite()
	select {
	case <-c.ended.Done():
	case <-time.After(silentPeerLinger):
		// The kernel delivers a few notifications by itself.
		if c.isSilent() && c.currentEnding().postedBytes <= sentAtOnceBytes {
			c.warnOfUnconfirmed("the peer has neither replied nor closed the connection")
			return nil
		}
	}
	select {
	case <-c.ended.Done():
	case <-ctx.Done():
		return &Error{ErrCanceled, true, ctx.Err()}
	}
	if err := c.endBatch(0); err != nil {
		return err
	}
	if cause := context.Cause(c.ended); cause != errOrderlyEnd {
		return failure(ErrConnectionLost, true, cause)
	}
	if ending := c.currentEnding(); ending.hasExchanged && !ending.isLastAnswered {
		c.warnOfUnconfirmed("the peer has replied to some of them, but not to the last")
	}
	return nil
}

func (c *streamLink) warnOfUnconfirmed(reason string) {
	slog.Warn("one-way calls may be lost", "peer", c.socket.RemoteAddr(), "reason", reason)
}
