package oncrpc

import (
	"errors"
	"io"
	"log/slog"
	"net"
	"time"
)

const (
	// closePatience is how long Close waits for a silent server. The delivery then continues in the background.
	closePatience = 5 * time.Second
	// deliveryPatience is how long the socket stays open for a silent server.
	deliveryPatience = 30 * time.Second
)

// halfCloser is a socket that can end its sending side. The socket of a custom Dialer may be unable to.
type halfCloser interface{ CloseWrite() error }

// close waits for the delivery of one-way calls, because no goroutine can keep the program from exiting.
func (c *streamLink) close() {
	wasOpen := c.isOpen()
	c.end(net.ErrClosed)
	// A reply endangers only the calls behind it. A lone call is often a callback, whose server waits for this caller.
	if wasOpen && c.unconfirmedCalls() > 1 {
		c.awaitEndOfInput(closePatience)
	}
}

// closeSocket first lets the server read the one-way calls. A reply to a closed socket would reset the connection,
// and the server would lose the calls that it has not read.
func (c *streamLink) closeSocket() {
	defer c.socket.Close()
	socket, canHalfClose := c.socket.(halfCloser)
	if !canHalfClose || c.unconfirmedCalls() == 0 {
		return
	}
	// With TLS, CloseWrite waits for a write that is in progress.
	go socket.CloseWrite()
	if err := c.awaitEndOfInput(deliveryPatience); !errors.Is(err, io.EOF) {
		slog.Warn("one-way calls may not have been delivered", "server", c.socket.RemoteAddr(), "reason", err)
	}
}

func (c *streamLink) unconfirmedCalls() int64 { return c.posted.Load() - c.confirmed.Load() }

// awaitEndOfInput returns why the input has ended. It gives up after a period without a reply to a one-way call.
func (c *streamLink) awaitEndOfInput(period time.Duration) error {
	for {
		replies := c.oneWayReplies.Load()
		select {
		case <-c.inputEnded:
			return c.inputError
		case <-time.After(period):
			if c.oneWayReplies.Load() == replies {
				return errors.New("the server neither replies nor closes the connection")
			}
		}
	}
}
