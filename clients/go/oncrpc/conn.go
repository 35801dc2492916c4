// Package oncrpc is ONC RPC (RFC 5531) for the clients that rpcgen-ts --target go generates.
//
//	conn, err := oncrpc.Dial(ctx, "localhost:7000", calc.CALC, calc.CALC_V1, oncrpc.Options{})
//	defer conn.Close()
//	sum, err := calc.CalcV1Client{RPC: conn}.Add(ctx, calc.CalcArgs{Left: 40, Right: 2})
package oncrpc

import (
	"bufio"
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"sync/atomic"

	"sundial.example/kv/xdr"
)

// Conn is a connection to one server. It is safe for concurrent use, and calls do not wait for each other. After the
// connection closes, all calls fail with ErrConnectionLost.
type Conn struct {
	socket      net.Conn
	credential  []byte
	recordLimit int
	decoding    xdr.Options
	in          *bufio.Reader
	records     *recordReader
	calls       chan *queuedCall
	ended       context.Context
	end         context.CancelCauseFunc
	// Replies that have come and whose callers have not run yet. These are likely to call again at once,
	// and a server does much less for calls that come in one write.
	unclaimed atomic.Int32

	mu      sync.Mutex
	xid     uint32
	waiting map[uint32]chan []byte
}

// queuedCall is a call that waits to be written to the socket.
type queuedCall struct {
	record []byte
	taken  atomic.Bool
}

// take succeeds only once: either for the sender, or for a caller that gives up before the call is sent.
func (q *queuedCall) take() bool { return q.taken.CompareAndSwap(false, true) }

func newConn(socket net.Conn, credential []byte, options Options) *Conn {
	c := &Conn{socket: socket, credential: credential, decoding: options.Decoding, xid: rand.Uint32()}
	c.recordLimit = cmp.Or(options.RecordLimit, 4<<20)
	c.in = bufio.NewReaderSize(socket, 64<<10)
	c.records = &recordReader{in: c.in, limit: c.recordLimit, lastFragmentAfter: options.LastFragmentAfter}
	c.calls, c.waiting = make(chan *queuedCall, 256), map[uint32]chan []byte{}
	c.ended, c.end = context.WithCancelCause(context.Background())
	context.AfterFunc(c.ended, func() { socket.Close() })
	go c.send()
	go c.receive()
	return c
}

// Close closes the connection. Pending calls fail.
func (c *Conn) Close() error {
	c.end(net.ErrClosed)
	return nil
}

// IsOpen reports whether neither side has closed the connection, as far as is known.
func (c *Conn) IsOpen() bool { return c.ended.Err() == nil }

// Call calls a procedure without retrying. It returns an *Error, or an error from package xdr if the arguments cannot
// be encoded.
func Call[T any](
	ctx context.Context, c *Conn, prog, vers, proc uint32, write func(*xdr.Writer), read func(*xdr.Reader) T,
) (result T, err error) {
	w := beginCall(prog, vers, proc, c.credential)
	if write(w); w.Err() != nil {
		return result, w.Err()
	}
	if len(w.Data)-4 > c.recordLimit {
		return result, &Error{Code: ErrTooLarge}
	}
	reply, err := c.exchange(ctx, w.Data)
	if err != nil {
		return result, err
	}
	r := xdr.NewReaderWith(reply, c.decoding)
	if _, err = readHeader(r); err != nil {
		return result, err
	}
	if result, err = xdr.ReadLast(r, read); err != nil {
		return result, &Error{ErrBadReply, true, err}
	}
	return result, nil
}

func (c *Conn) exchange(ctx context.Context, call []byte) ([]byte, error) {
	reply := make(chan []byte, 1)
	c.mu.Lock()
	c.xid++
	xid := c.xid
	c.waiting[xid] = reply
	c.mu.Unlock()
	finishCall(call, xid)
	calls := c.calls
	queued := &queuedCall{record: call}
	for ctx.Err() == nil && c.IsOpen() {
		select {
		case calls <- queued:
			calls = nil
		case record := <-reply:
			c.claim()
			return record, nil
		case <-ctx.Done():
		case <-c.ended.Done():
		}
	}
	if c.forget(xid) == nil {
		defer c.claim()
		return <-reply, nil
	}
	isSent := !queued.take()
	if ctx.Err() != nil {
		return nil, &Error{ErrCanceled, isSent, c.records.explain(ctx.Err())}
	}
	return nil, failure(ErrConnectionLost, isSent, c.records.explain(context.Cause(c.ended)))
}

// forget returns where the reply to a call goes; nil if it has gone there, or nobody waits for it.
func (c *Conn) forget(xid uint32) chan []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	reply := c.waiting[xid]
	delete(c.waiting, xid)
	return reply
}

// claim has what was held back sent, once all replies are with their callers.
func (c *Conn) claim() {
	if c.unclaimed.Add(-1) == 0 {
		select {
		case c.calls <- nil:
		default:
		}
	}
}

func (c *Conn) send() {
	out := bufio.NewWriterSize(c.socket, 64<<10)
	for {
		select {
		case call := <-c.calls:
			var err error
			if call != nil && call.take() {
				_, err = out.Write(call.record)
			}
			if err == nil && out.Buffered() > 0 && len(c.calls) == 0 && c.unclaimed.Load() == 0 {
				// The last of the callers gets its turn, too.
				if runtime.Gosched(); len(c.calls) == 0 {
					err = out.Flush()
				}
			}
			if err != nil {
				c.end(err)
			}
		case <-c.ended.Done():
			return
		}
	}
}

func (c *Conn) receive() {
	for hasMore := false; ; {
		record, err := c.records.next()
		if err != nil {
			c.end(err)
			return
		}
		// A record counts as unclaimed from when it is known to be there.
		if !hasMore {
			c.unclaimed.Add(1)
		}
		if hasMore = hasRecord(c.in); hasMore {
			c.unclaimed.Add(1)
		}
		var reply chan []byte
		if len(record) >= 8 && binary.BigEndian.Uint32(record[4:]) == msgReply {
			reply = c.forget(binary.BigEndian.Uint32(record))
		}
		if reply == nil {
			c.claim()
		} else {
			reply <- record
		}
	}
}

// hasRecord reports whether a record can be read without waiting.
func hasRecord(in *bufio.Reader) bool {
	there, _ := in.Peek(in.Buffered())
	return len(there) >= 4 && uint64(binary.BigEndian.Uint32(there)^lastFragment) <= uint64(len(there)-4)
}
