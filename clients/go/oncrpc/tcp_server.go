package oncrpc

import (
	"context"
	"errors"
	"net"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const acceptRetryDelay = 50 * time.Millisecond

// tcpServer accepts connections, and enforces the limits that they share.
type tcpServer struct {
	*server
	room    *messageRoom
	buffers *buffers
	// activity is a clock that advances whenever a connection becomes idle.
	activity atomic.Int64

	mu          sync.Mutex
	connections map[*serverConn]struct{}
}

func newTCPServer(s *server) *tcpServer {
	process := newFreeMemory(os.DirFS("/"))
	// The other half of GOMEMLIMIT is for the heap.
	limitBytes := max(1, min(s.limits.BufferedBytes, debug.SetMemoryLimit(-1)/2))
	return &tcpServer{
		server:      s,
		room:        &messageRoom{limitBytes: limitBytes, log: s.log, serving: s.serving, process: process},
		buffers:     &buffers{limitBytes: int(min(spareBytesMax, process.marginBytes, limitBytes/4))},
		connections: map[*serverConn]struct{}{},
	}
}

func (t *tcpServer) serve(listener *net.TCPListener) {
	context.AfterFunc(t.serving, func() { listener.Close() })
	for {
		socket, err := listener.AcceptTCP()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil {
			t.recoverFrom(err)
			continue
		}
		if t.isFull() {
			t.log.warnRarely("no room for another connection, so idle connections are closed", "ServerLimits.Connections", t.limits.Connections)
			if !t.evict() {
				socket.Close()
				continue
			}
		}
		// Probes would end an idle connection during an outage, and a C client does not reconnect.
		socket.SetKeepAlive(false)
		conn := newServerConn(t, socket)
		t.mu.Lock()
		t.connections[conn] = struct{}{}
		t.mu.Unlock()
		t.start(func() {
			defer t.remove(conn)
			conn.serve()
		})
	}
}

// recoverFrom prepares the next attempt after an error of Accept.
func (t *tcpServer) recoverFrom(err error) {
	if errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE) {
		t.log.warnRarely("cannot accept a connection; keep ServerLimits.Connections below the limit on open files", "error", err)
		if t.evict() {
			return
		}
	} else {
		t.log.warnRarely("cannot accept a connection", "error", err)
	}
	time.Sleep(acceptRetryDelay)
}

func (t *tcpServer) isFull() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.connections) >= t.limits.Connections
}

func (t *tcpServer) remove(conn *serverConn) {
	t.mu.Lock()
	delete(t.connections, conn)
	t.mu.Unlock()
	conn.socket.Close()
}

// evict closes the connection that has been idle longest. It fails if every connection has a call in progress.
func (t *tcpServer) evict() bool {
	var idlest *serverConn
	idlestSince := int64(notIdle)
	t.mu.Lock()
	for conn := range t.connections {
		if since := conn.idleSince.Load(); since < idlestSince {
			idlest, idlestSince = conn, since
		}
	}
	t.mu.Unlock()
	if idlest != nil {
		t.remove(idlest)
	}
	return idlest != nil
}
