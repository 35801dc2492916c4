package oncrpc

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"sundial.example/kv/xdr"
)

// streamLink carries calls over TCP, TLS or a Unix-domain socket.
type streamLink struct {
	socket  net.Conn
	in      *bufio.Reader
	records *recordReader
	calls   chan *queuedCall
	ended   context.Context
	end     context.CancelCauseFunc
	// Replies that have come and whose callers have not run yet. These are likely to call again at once,
	// and a server does much less for calls that come in one write.
	unclaimed atomic.Int32
	hasPosted atomic.Bool
	// awaitResetOnce is shared by the receiver and by Close, because its write would fail after that has closed this side.
	awaitResetOnce func() error

	mu sync.Mutex
	// Normal calls have even xids and one-way calls odd ones, so that a reply to a one-way call is recognised.
	xid     uint32
	waiting map[uint32]chan []byte
	// batchFailure is the first error that a one-way call has received since the last normal call.
	batchFailure error
	// posted counts the one-way calls that are in the socket, and settled those whose fate a caller has learned.
	posted, settled uint64
	// postedProg and postedVers belong to the latest one-way call.
	postedProg, postedVers uint32
	ending                 streamEnding
}

// progOffset is where the program and its version are in a call: after the xid, the message type and the RPC version.
const progOffset = markBytes + 12

// queuedCall is a call that waits to be written to the socket.
type queuedCall struct {
	// record belongs to the sender, which may still be writing it when the call has ended.
	record *callRecord
	taken  atomic.Bool
	// written is closed when a one-way call is in the socket. It is nil for other calls.
	written chan struct{}
}

// take succeeds only once: either for the sender, or for a caller that gives up before the call is sent.
func (q *queuedCall) take() bool { return q.taken.CompareAndSwap(false, true) }

func (q *queuedCall) writeTo(out *bufio.Writer) error {
	_, err := out.Write(q.record.Data)
	q.record.recycle()
	if err != nil || q.written == nil {
		return err
	}
	if err := out.Flush(); err != nil {
		return err
	}
	close(q.written)
	return nil
}

func newStreamLink(socket net.Conn, recordLimit, lastFragmentAfter int) *streamLink {
	c := &streamLink{socket: socket, xid: rand.Uint32() &^ 1}
	c.in = bufio.NewReaderSize(socket, 64<<10)
	c.records = &recordReader{in: c.in, limit: recordLimit, lastFragmentAfter: lastFragmentAfter}
	c.calls, c.waiting = make(chan *queuedCall, 256), map[uint32]chan []byte{}
	c.ended, c.end = context.WithCancelCause(context.Background())
	context.AfterFunc(c.ended, func() { socket.Close() })
	c.awaitResetOnce = sync.OnceValue(c.awaitReset)
	go c.send()
	go c.receive()
	return c
}

func (c *streamLink) close() {
	c.settleAll()
	c.end(net.ErrClosed)
}

func (c *streamLink) isOpen() bool { return c.ended.Err() == nil }

func (c *streamLink) unconfirmed() (prog, vers uint32, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.postedProg, c.postedVers, c.settled < c.posted
}

func (c *streamLink) notePosted(prog, vers uint32) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.posted++
	c.postedProg = prog
	c.postedVers = vers
	c.ending.postedAt = time.Now()
}

func (c *streamLink) settleAll() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.settled = c.posted
}

var spareReplyChannels = sync.Pool{New: func() any { return make(chan []byte, 1) }}

func (c *streamLink) exchange(ctx context.Context, call *callRecord) ([]byte, error) {
	reply := spareReplyChannels.Get().(chan []byte)
	// The channel is empty and forgotten when this function returns.
	defer spareReplyChannels.Put(reply)
	c.mu.Lock()
	c.xid += 2
	xid, posted := c.xid, c.posted
	c.waiting[xid] = reply
	c.ending.hasExchanged = true
	c.mu.Unlock()
	finishCall(call.Data, xid)
	calls := c.calls
	queued := &queuedCall{record: call}
	for ctx.Err() == nil && c.isOpen() {
		// The queue nearly always has room, and this form locks only one channel.
		select {
		case calls <- queued:
			calls = nil
		default:
		}
		select {
		case calls <- queued:
			calls = nil
		case record := <-reply:
			c.claim()
			return record, c.endBatch(posted)
		case <-ctx.Done():
		case <-c.ended.Done():
		}
	}
	if c.forget(xid) == nil {
		defer c.claim()
		return <-reply, c.endBatch(posted)
	}
	return nil, c.giveUp(ctx, queued)
}

// post returns when the call is in the socket. Only a later normal call proves its delivery.
func (c *streamLink) post(ctx context.Context, call *callRecord) error {
	c.hasPosted.Store(true)
	prog := binary.BigEndian.Uint32(call.Data[progOffset:])
	vers := binary.BigEndian.Uint32(call.Data[progOffset+4:])
	c.mu.Lock()
	c.xid += 2
	finishCall(call.Data, c.xid|1)
	c.ending.notePost(len(call.Data))
	c.mu.Unlock()
	calls := c.calls
	queued := &queuedCall{record: call, written: make(chan struct{})}
	for ctx.Err() == nil && c.isOpen() {
		select {
		case calls <- queued:
			calls = nil
		case <-queued.written:
			c.notePosted(prog, vers)
			return nil
		case <-ctx.Done():
		case <-c.ended.Done():
		}
	}
	return c.giveUp(ctx, queued)
}

// giveUp returns the error of a call whose context or connection has ended.
func (c *streamLink) giveUp(ctx context.Context, queued *queuedCall) error {
	isSent := !queued.take()
	if ctx.Err() != nil {
		return &Error{ErrCanceled, isSent, c.records.explain(ctx.Err())}
	}
	// This error also reports the loss of a batch, so Close does not.
	c.settleAll()
	return failure(ErrConnectionLost, isSent, c.records.explain(context.Cause(c.ended)))
}

func (c *streamLink) noteReplyToOneWayCall(record []byte) {
	_, err := readHeader(xdr.NewReader(record))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.ending.hasExchanged = true
	c.ending.isLastAnswered = c.ending.isLastAnswered || binary.BigEndian.Uint32(record) == c.xid|1
	if refused, ok := errors.AsType[*Error](err); ok && c.batchFailure == nil {
		c.batchFailure = &Error{refused.Code, true, errors.New("the server rejected an earlier one-way call")}
	}
}

// endBatch returns the failure of a one-way call once (RFC 5531 §8.4.1). posted counts the one-way calls that preceded
// the normal call.
func (c *streamLink) endBatch(posted uint64) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.settled = max(c.settled, posted)
	err := c.batchFailure
	c.batchFailure = nil
	return err
}

// forget returns where the reply to a call goes; nil if it has gone there, or nobody waits for it.
func (c *streamLink) forget(xid uint32) chan []byte {
	c.mu.Lock()
	defer c.mu.Unlock()
	reply := c.waiting[xid]
	delete(c.waiting, xid)
	return reply
}

// claim has what was held back sent, once all replies are with their callers.
func (c *streamLink) claim() {
	if c.unclaimed.Add(-1) == 0 {
		select {
		case c.calls <- nil:
		default:
		}
	}
}

func (c *streamLink) send() {
	out := bufio.NewWriterSize(c.socket, 64<<10)
	for {
		select {
		case call := <-c.calls:
			var err error
			if call != nil && call.take() {
				err = call.writeTo(out)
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

func (c *streamLink) receive() {
	for hasMore := false; ; {
		record, err := c.records.next()
		if err == io.EOF {
			err = c.causeOfEOF()
		}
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
			if xid := binary.BigEndian.Uint32(record); xid&1 == 0 {
				reply = c.forget(xid)
			} else if c.hasPosted.Load() {
				c.noteReplyToOneWayCall(record)
			}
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
