package oncrpc

import (
	"sync"

	"sundial.example/kv/xdr"
)

// callRecord is a call that a client encodes and sends, including its record mark.
type callRecord struct {
	xdr.Writer
	// small is the memory of a call until it needs more.
	small [512]byte
}

var spareCalls = sync.Pool{New: func() any { return new(callRecord) }}

// beginCall writes all before the arguments, with room for what finishCall fills in.
func beginCall(prog, vers, proc uint32, credential []byte) *callRecord {
	call := spareCalls.Get().(*callRecord)
	call.Data = call.small[:markBytes+4]
	call.Borrow(call)
	writeWords(&call.Writer, msgCall, rpcVersion, prog, vers, proc)
	call.FixedOpaque(credential)
	call.FixedOpaque(authNone)
	return call
}

// GrowOutput leaves room for a few fields behind the value too.
func (c *callRecord) GrowOutput(data []byte, more int) []byte {
	return growRecord(data, more+len(c.small))
}

// recycle offers the call's memory to later calls. The call must not be used afterwards.
func (c *callRecord) recycle() {
	recycleRecord(c.Data)
	c.Writer = xdr.Writer{}
	spareCalls.Put(c)
}
