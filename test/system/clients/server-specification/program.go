// spec.x in Go. implementations.ts describes the commands.
package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"os"
	"os/signal"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"program/spec"

	"sundial.example/kv/oncrpc"
)

type handlers struct {
	counter uint32
	address string
	mu      sync.Mutex
	// waiting has a channel for each party that has arrived.
	waiting []chan struct{}
}

var ownData = map[string]*[]string{}

func (*handlers) Size(_ context.Context, data []byte) (uint32, error) { return uint32(len(data)), nil }
func (*handlers) Zeros(_ context.Context, count uint32) ([]byte, error) {
	return make([]byte, count), nil
}
func (*handlers) Tree(_ context.Context, tree spec.Tree) (spec.Tree, error)     { return tree, nil }
func (*handlers) Color(_ context.Context, color spec.Color) (spec.Color, error) { return color, nil }
func (*handlers) Negate(_ context.Context, number uint32) (spec.Quota, error) {
	return spec.Quota{Left: -number}, nil
}

func (*handlers) Fail(_ context.Context, way uint32) ([]byte, error) {
	switch way {
	case 0:
		return nil, oncrpc.ErrAuthTooWeak
	case 1:
		return make([]byte, 5), nil
	case 2:
		return nil, errors.New("as told")
	case 3:
		return nil, &oncrpc.Error{Code: oncrpc.ErrProgUnavail}
	case 4:
		return nil, (*os.PathError)(nil)
	case 6:
		runtime.Goexit()
	}
	panic("as told")
}

func (h *handlers) Hold(_ context.Context, path string) (uint32, error) {
	fmt.Println("holding")
	for _, err := os.Stat(path); err != nil; _, err = os.Stat(path) {
		time.Sleep(2 * time.Millisecond)
	}
	return h.counter, nil
}

func (h *handlers) Add(_ context.Context, amount uint32) (uint32, error) {
	h.counter += amount
	return h.counter, nil
}

func (h *handlers) Post(ctx context.Context, amount uint32) error {
	oncrpc.RequestFrom(ctx).NoReply()
	h.counter += amount
	return nil
}

func (h *handlers) Nap(_ context.Context, ms uint32) error {
	time.Sleep(time.Duration(ms) * time.Millisecond)
	h.counter++
	return nil
}

func (h *handlers) Work(ctx context.Context, job spec.Job) (uint32, error) {
	defer runtime.KeepAlive(job.Data)
	switch job.How {
	case spec.RELAY:
		conn, err := oncrpc.Dial(ctx, h.address, spec.SPEC, spec.SPEC_V1, oncrpc.Options{})
		if err != nil {
			return 0, err
		}
		defer conn.Close()
		return spec.SpecV1Client{RPC: conn}.Size(ctx, job.Data)
	case spec.MEET:
		<-h.arrive(int(job.Parties))
	default:
		time.Sleep(20 * time.Millisecond)
	}
	return uint32(len(job.Data)), nil
}

// arrive returns a channel that is closed when all parties have arrived.
func (h *handlers) arrive(parties int) <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	own := make(chan struct{})
	h.waiting = append(h.waiting, own)
	if len(h.waiting) >= parties {
		for _, party := range h.waiting {
			close(party)
		}
		h.waiting = nil
	}
	return own
}

func (*handlers) Open(_ context.Context, count uint32) error {
	for range count {
		file, err := os.Open(os.DevNull)
		if err != nil {
			return err
		}
		defer file.Close()
	}
	return nil
}

func serve(ctx context.Context, args []string) error {
	given := map[string]int{}
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		given[name], _ = strconv.Atoi(value)
	}
	for n := range 3000 * given["heapMib"] {
		ownData[fmt.Sprint("item/", n)] = &[]string{fmt.Sprint(n), fmt.Sprintf("%200d", n)}
	}
	h := &handlers{}
	options := oncrpc.ServerOptions{
		Host:           "127.0.0.1",
		Concurrent:     given["concurrent"] == 1,
		NoRegistration: slices.Contains(args, "register=0"),
		OnReady: func(tcp, udp netip.AddrPort) {
			h.address = tcp.String()
			fmt.Println(tcp.Port(), udp.Port())
		},
		Limits: oncrpc.ServerLimits{
			RecordBytes:   given["record"],
			BufferedBytes: int64(given["buffered"]),
			Connections:   given["connections"],
			StallTimeout:  time.Duration(given["stallMs"]) * time.Millisecond,
			StopTimeout:   time.Duration(given["stopMs"]) * time.Millisecond,
		},
	}
	if depth, ok := given["depth"]; ok {
		options.Decoding = oncrpc.ServerDecoding()
		options.Decoding.DepthLimit = depth
	}
	if given["lenient"] == 1 {
		options.Decoding = oncrpc.ServerDecoding()
		options.Decoding.AllowUnknownEnums = true
		options.Decoding.AllowTrailingBytes = true
	}
	// The benchmarks also build this program with the latest release, which lacks these fields.
	for arg, field := range map[string]string{"replace=1": "ReplaceRegistration", "cache=0": "NoDuplicateCache"} {
		if slices.Contains(args, arg) {
			reflect.ValueOf(&options).Elem().FieldByName(field).SetBool(true)
		}
	}
	return oncrpc.Serve(ctx, options, spec.SpecV1Service(h))
}

func send(ctx context.Context, port, path string) error {
	conn, err := oncrpc.Dial(ctx, "127.0.0.1:"+port, spec.SPEC, spec.SPEC_V1, oncrpc.Options{})
	if err != nil {
		return err
	}
	client := spec.SpecV1Client{RPC: conn.OneWay()}
	_, err = client.Hold(ctx, path)
	for count := 0; count < 1000 && err == nil; count++ {
		_, err = client.Add(ctx, 1)
	}
	if err != nil {
		return err
	}
	fmt.Println("closing")
	return conn.Close()
}

func notify(ctx context.Context, port string) error {
	conn, err := oncrpc.Dial(ctx, "127.0.0.1:"+port, spec.SPEC, spec.SPEC_V1, oncrpc.Options{})
	if err != nil {
		return err
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan() && lines.Text() == "post"; {
		if err := (spec.SpecV1Client{RPC: conn.OneWay()}).Post(ctx, 1); err != nil {
			return err
		}
		fmt.Println("posted")
	}
	return conn.Close()
}

func main() {
	ctx, _ := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	var err error
	switch os.Args[1] {
	case "serve":
		err = serve(ctx, os.Args[2:])
	case "notify":
		err = notify(ctx, os.Args[2])
	default:
		err = send(ctx, os.Args[2], os.Args[3])
	}
	if err != nil {
		log.Fatal(err)
	}
}
