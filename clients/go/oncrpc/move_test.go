package oncrpc

import (
	"bytes"
	"testing"
	"testing/fstest"
)

func TestAMovedValueCanBeReadAgainAndSparesItsNeighbours(t *testing.T) {
	const before, size = 44, 17<<20 + 3
	content := bytes.Repeat([]byte("0123456"), (before+size)/7+100)
	room := &messageRoom{process: freeMemory{root: fstest.MapFS{}}}
	c := &serverConn{server: &tcpServer{room: room, buffers: &buffers{}}}
	record := c.server.buffers.grow(&c.input, content, len(content))
	defer c.releaseCall()
	for range 2 {
		if !bytes.Equal(c.MoveValue(record[before:before+size]), content[before:before+size]) || c.moved == nil {
			t.Fatal("the value has changed, or was not moved")
		}
	}
	if !bytes.Equal(record[:before], content[:before]) || !bytes.Equal(record[before+size:], content[before+size:]) {
		t.Error("the bytes around the value have changed")
	}
}
