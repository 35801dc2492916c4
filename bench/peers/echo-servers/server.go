// Serves echo.x with Go's runtime and its defaults. Prints its TCP and its UDP port.
package main

import (
	"context"
	"fmt"
	"log"
	"net/netip"

	"bench/echo"

	"sundial.example/kv/oncrpc"
)

type handlers struct{}

func (handlers) Null(context.Context) error { return nil }

func (handlers) Echo(_ context.Context, data []byte) ([]byte, error) { return data, nil }

func main() {
	options := oncrpc.ServerOptions{
		Host:           "127.0.0.1",
		NoRegistration: true,
		OnReady:        func(tcp, udp netip.AddrPort) { fmt.Println(tcp.Port(), udp.Port()) },
	}
	log.Fatal(oncrpc.Serve(context.Background(), options, echo.EchoV1Service(handlers{})))
}
