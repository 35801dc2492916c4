package main

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
)

// connection is an HTTP/1.1 connection with one request at a time. The load shares the cores with the servers, so it
// avoids the goroutines of http.Client and the cost of a JSON parser.
type connection struct {
	address string
	socket  net.Conn
	reader  *bufio.Reader
	request []byte
	body    bytes.Buffer
}

func dial(address string) *connection {
	socket := must(net.Dial("tcp", address))
	return &connection{address: address, socket: socket, reader: bufio.NewReaderSize(socket, 64<<10)}
}

func dialEach(address string, callers int) []*connection {
	connections := make([]*connection, callers)
	for caller := range connections {
		connections[caller] = dial(address)
	}
	return connections
}

// open sends a request, and returns the body of its successful response.
func (c *connection) open(method, path string, body []byte) io.Reader {
	const head = "%s %s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\n\r\n"
	c.request = append(fmt.Appendf(c.request[:0], head, method, path, c.address, len(body)), body...)
	must(c.socket.Write(c.request))
	response := must(http.ReadResponse(c.reader, nil))
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusCreated {
		log.Fatalf("%s %s: %s: %s", method, path, response.Status, must(io.ReadAll(response.Body)))
	}
	return response.Body
}

// call returns the whole body of the response, which is valid until the next call.
func (c *connection) call(method, path string, body []byte) []byte {
	c.body.Reset()
	must(c.body.ReadFrom(c.open(method, path, body)))
	return c.body.Bytes()
}

// cutField finds the next string field of this name in JSON text, and returns its content and the text after it.
// The content is nil if there is no such field. No key or value of the benchmark needs an escape sequence.
func cutField(text []byte, name string) (content, rest []byte) {
	_, rest, found := bytes.Cut(text, []byte(`"`+name+`":"`))
	if !found {
		return nil, nil
	}
	content, rest, _ = bytes.Cut(rest, []byte(`"`))
	return content, rest
}

func field(text []byte, name string) []byte {
	content, _ := cutField(text, name)
	if content == nil {
		log.Fatalf("no field %s in %s", name, text)
	}
	return content
}

// sampleValues returns the number of values in a listing, and the one at the position sample.
func sampleValues(text []byte, sample int) (count int, sampled []byte) {
	for value, rest := cutField(text, "value"); value != nil; value, rest = cutField(rest, "value") {
		if count == sample {
			sampled = value
		}
		count++
	}
	return count, sampled
}

func requireSuccess(response []byte) {
	if !bytes.Contains(response, []byte(`"succeeded":true`)) {
		log.Fatalf("a transaction has failed: %s", response)
	}
}

// followLines returns after the first line that contains ready. It then reports the pairs in all further lines.
func followLines(stream io.Reader, ready string, onPut func(key, value []byte)) {
	lines := bufio.NewReader(stream)
	for !bytes.Contains(must(lines.ReadBytes('\n')), []byte(ready)) {
	}
	go func() {
		for {
			for key, rest := cutField(must(lines.ReadBytes('\n')), "key"); key != nil; key, rest = cutField(rest, "key") {
				onPut(key, field(rest, "value"))
			}
		}
	}()
}
