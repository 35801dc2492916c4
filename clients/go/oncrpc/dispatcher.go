package oncrpc

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"net/netip"
	"runtime/debug"
	"sync"

	"sundial.example/kv/xdr"
)

const (
	flavorNone, flavorSys = 0, 1
	// credentialAt is the size of a call up to its procedure number.
	credentialAt = 24
)

var (
	errNotACall = errors.New("the message is not a call")
	errStopping = errors.New("the server is stopping")
)

type programVersion struct{ prog, vers uint32 }

// dispatcher turns a call into its reply, on any transport.
type dispatcher struct {
	services     map[programVersion]*Service
	decoding     xdr.Options
	log          *serverLog
	isConcurrent bool
	// turn is held by the running call, unless calls are concurrent.
	turn sync.Mutex
	// serving ends when no more calls may start. handling is the handlers' context.
	serving, handling context.Context
}

// servedCall is the context of a handler. It holds all the state of a call, so that a call needs one allocation.
type servedCall struct {
	context.Context
	request Request
	args    xdr.Reader
	reply   xdr.Writer
}

func (c *servedCall) Value(key any) any {
	if key == (requestKey{}) {
		return &c.request
	}
	return c.Context.Value(key)
}

// origin is where a call came from.
type origin struct {
	transport  string
	peer       netip.AddrPort
	replyLimit int
	// conn is nil for UDP, whose replies need no room in the buffers.
	conn *serverConn
}

// dispatch returns the reply after room for a record mark, or nil for a one-way call. It builds the reply in buffer if
// that is large enough. It fails only with errNotACall or errStopping.
func (d *dispatcher) dispatch(message, buffer []byte, from origin) ([]byte, error) {
	if len(message) < 12 || word(message, 1) != msgCall || (word(message, 2) == rpcVersion && len(message) < credentialAt) {
		return nil, errNotACall
	}
	xid := word(message, 0)
	call := &servedCall{Context: d.handling, request: Request{Transport: from.transport, Peer: from.peer, XID: xid}}
	call.reply = xdr.Writer{Data: buffer[:0], AllowUnknownEnums: d.decoding.AllowUnknownEnums}
	writeWords(&call.reply, 0, xid, msgReply)
	bodyAt := len(call.reply.Data)
	called, err := d.route(call, message)
	if err == nil {
		if from.conn != nil {
			from.conn.lendTo(call)
		}
		err = d.execute(call, called, from)
	}
	if err == errStopping {
		return nil, err
	}
	if call.request.isOneWay {
		return nil, nil
	}
	if err != nil {
		call.reply.Data = call.reply.Data[:bodyAt]
		writeWords(&call.reply, wordsOfRefusal(err)...)
	}
	return call.reply.Data, nil
}

// route checks the header in the order of RFC 5531 §9. It sets the call's credential and arguments, or refuses it.
func (d *dispatcher) route(call *servedCall, message []byte) (none procedure, err error) {
	if word(message, 2) != rpcVersion {
		return none, ErrRPCMismatch
	}
	flavor, credential, rest, ok := cutAuth(message[credentialAt:])
	if !ok {
		return none, DenyAuth(authBadCred)
	}
	_, _, args, ok := cutAuth(rest)
	if !ok {
		return none, DenyAuth(authBadVerf)
	}
	if flavor == flavorSys {
		if call.request.Credential, err = xdr.Unmarshal(readAuthSys, credential); err != nil {
			return none, DenyAuth(authBadCred)
		}
	} else if flavor != flavorNone {
		return none, DenyAuth(authRejectedCred)
	}
	prog := word(message, 3)
	service := d.services[programVersion{prog, word(message, 4)}]
	if service == nil {
		return none, d.refuseVersion(prog)
	}
	called, ok := service.procedures[word(message, 5)]
	if !ok {
		return none, ErrProcUnavail
	}
	call.args = *xdr.NewReaderWith(args, d.decoding)
	return called, nil
}

func (d *dispatcher) refuseVersion(prog uint32) error {
	low, high := uint32(math.MaxUint32), uint32(0)
	for served := range d.services {
		if served.prog == prog {
			low, high = min(low, served.vers), max(high, served.vers)
		}
	}
	if low > high {
		return ErrProgUnavail
	}
	return VersionMismatch(low, high)
}

// execute writes a successful reply, or returns a refusal or errStopping.
func (d *dispatcher) execute(call *servedCall, called procedure, from origin) error {
	// MSG_ACCEPTED, an empty verifier and SUCCESS.
	writeWords(&call.reply, 0, 0, 0, 0)
	isRefusal, err := d.runWithRoom(call, called, from.conn)
	if err == nil {
		err = call.reply.Err()
	}
	if size := len(call.reply.Data) - markBytes; err == nil && size > from.replyLimit {
		err = fmt.Errorf("the reply has %d bytes; the limit is %d (see ServerLimits)", size, from.replyLimit)
	}
	peer := call.request.Peer
	switch {
	case call.args.Err() != nil:
		d.log.warnRarely("cannot decode the arguments", "procedure", called.name, "peer", peer, "error", call.args.Err())
		return ErrGarbageArgs
	case err == nil || err == errStopping || isRefusal:
		return err
	default:
		d.log.Error("a handler failed", "procedure", called.name, "peer", peer, "error", err)
		return ErrSystem
	}
}

// runWithRoom waits for the call's turn, and for room if its reply may be large. Unless calls are concurrent, the reply
// counts before the next call starts.
func (d *dispatcher) runWithRoom(call *servedCall, called procedure, conn *serverConn) (isRefusal bool, err error) {
	// Ask only in the call's turn, because the call before it may be the procedure's first with a large reply.
	d.beginTurn()
	if bytes := called.largestReply.Load(); conn != nil && bytes > 0 && !conn.server.room.hasRoomForReply(bytes) {
		d.endTurn()
		conn.server.room.awaitReply(bytes)
		if d.isConcurrent {
			// The handler may wait for other calls, so it must not hold the room.
			conn.server.room.releaseReply(bytes)
		} else {
			defer conn.server.room.releaseReply(bytes)
		}
		d.beginTurn()
	}
	defer d.endTurn()
	isRefusal, err = d.run(call, called)
	if size := len(call.reply.Data); conn != nil && conn.holdReply(size) {
		called.largestReply.Store(max(int64(size), called.largestReply.Load()))
	}
	return isRefusal, err
}

func (d *dispatcher) beginTurn() {
	if !d.isConcurrent {
		d.turn.Lock()
	}
}

func (d *dispatcher) endTurn() {
	if !d.isConcurrent {
		d.turn.Unlock()
	}
}

func (d *dispatcher) run(call *servedCall, called procedure) (isRefusal bool, err error) {
	if d.serving.Err() != nil {
		return false, errStopping
	}
	hasReturned := false
	defer func() {
		if problem := recover(); problem != nil {
			err = fmt.Errorf("panic: %v\n%s", problem, debug.Stack())
		} else if !hasReturned {
			d.log.Error("a handler called runtime.Goexit", "procedure", called.name, "peer", call.request.Peer)
		}
	}()
	err = called.run(call, &call.args, &call.reply)
	hasReturned = true
	// The error's own methods can panic too, as those of a nil pointer do.
	return err != nil && wordsOfRefusal(err) != nil, err
}

func word(message []byte, index int) uint32 { return binary.BigEndian.Uint32(message[4*index:]) }

// cutAuth splits off the opaque_auth at the start of data. It fails if that is truncated, too long or badly padded.
func cutAuth(data []byte) (flavor uint32, body, rest []byte, ok bool) {
	r := xdr.NewReader(data)
	flavor = r.Uint32()
	body = r.Opaque(authBytesMax, "opaque_auth")
	if r.Err() != nil {
		return 0, nil, nil, false
	}
	return flavor, body, data[8+(len(body)+3)&^3:], true
}
