package oncrpc

import (
	"bytes"
	"context"
	"encoding/binary"
	"math"
	"net"
	"slices"
	"sync"
	"testing"

	"sundial.example/kv/xdr"
)

// callHeaderBytes is the size of a call before its arguments, with AUTH_NONE.
const callHeaderBytes = 40

func pipeConn(t *testing.T) (_ *Conn, server net.Conn) {
	client, server := net.Pipe()
	conn := &Conn{link: newStreamLink(client, math.MaxInt32, 0), credential: authNone, callLimit: math.MaxInt32}
	t.Cleanup(func() { conn.Close() })
	return conn, server
}

func replyTo(server net.Conn, xid uint32, result []byte) {
	reply := slices.Concat(make([]byte, 11), []byte{msgReply}, make([]byte, 16), result)
	finishCall(reply, xid)
	server.Write(reply)
}

func echoAll(server net.Conn) {
	for {
		call, err := readRecord(server, math.MaxInt32)
		if err != nil {
			return
		}
		replyTo(server, binary.BigEndian.Uint32(call), call[callHeaderBytes:])
	}
}

func callWith(conn *Conn, value []byte) ([]byte, error) {
	write := func(w *xdr.Writer) { w.Opaque(value, math.MaxUint32, "value") }
	read := func(r *xdr.Reader) []byte { return r.Opaque(math.MaxUint32, "value") }
	return Call(context.Background(), conn, 1, 1, 1, write, read)
}

func TestResultsStayIntactWhileRecordsAreReused(t *testing.T) {
	conn, server := pipeConn(t)
	go echoAll(server)
	var callers sync.WaitGroup
	for caller := range 4 {
		callers.Go(func() {
			var values, results [][]byte
			for index, size := range []int{5000, 70_001, 0, 464, 465, 4097, 65_536, 1<<largestSpareBits + 1, 3} {
				value := bytes.Repeat([]byte{byte(caller<<4 + index)}, size)
				result, err := callWith(conn, value)
				if err != nil {
					t.Error(size, err)
				}
				values = append(values, value)
				results = append(results, result)
			}
			if !slices.EqualFunc(values, results, bytes.Equal) {
				t.Error("a result differs from its argument")
			}
		})
	}
	callers.Wait()
}

func TestACallStaysIntactIfItsReplyArrivesBeforeItIsWritten(t *testing.T) {
	conn, server := pipeConn(t)
	go func() {
		start := make([]byte, markBytes+4)
		server.Read(start)
		replyTo(server, binary.BigEndian.Uint32(start[markBytes:]), make([]byte, 4))
	}()
	value := bytes.Repeat([]byte{1}, 200_000)
	if _, err := callWith(conn, value); err != nil {
		t.Fatal(err)
	}
	beginCall(1, 1, 1, authNone).FixedOpaque(bytes.Repeat([]byte{2}, len(value)))
	rest := make([]byte, callHeaderBytes+len(value))
	if err := (&recordReader{in: server}).fill(rest); err != nil || !bytes.HasSuffix(rest, value) {
		t.Fatal("a later call has overwritten the value", err)
	}
}
