// The servers and clients of the tests of Go's RPC runtime. peer.py has the same commands; see rpc-peers.ts.
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"net/netip"
	"os"
	"os/signal"
	"strconv"
	"strings"
	"syscall"
	"time"

	"peer/calc"
	"peer/gauntlet"
	"peer/probe"
	"peer/rstat"
	"peer/twin"

	"sundial.example/kv/oncrpc"
	"sundial.example/kv/xdr"
)

func waitForFile(path string) {
	for _, err := os.Stat(path); err != nil; _, err = os.Stat(path) {
		time.Sleep(2 * time.Millisecond)
	}
}

// twinPort is the port of ../../interop/c/twin-server.c.
type twinPort struct {
	counter uint32
	jobs    [16]*twin.Job
}

func (t *twinPort) Next(context.Context) (uint32, error) {
	t.counter++
	return t.counter, nil
}

func (t *twinPort) SlowNext(_ context.Context, delayMs uint32) error {
	before := t.counter
	time.Sleep(time.Duration(delayMs) * time.Millisecond)
	t.counter = before + 1
	return nil
}

func (t *twinPort) Hold(ctx context.Context, path string) (uint32, error) {
	waitForFile(path)
	return t.Next(ctx)
}

func (t *twinPort) Post(ctx context.Context, amount uint32) error {
	oncrpc.RequestFrom(ctx).NoReply()
	t.counter += amount
	return nil
}

func (t *twinPort) Put(_ context.Context, job twin.Job) error {
	t.jobs[job.Id%16] = &job
	return nil
}

func (t *twinPort) Get(_ context.Context, id uint32) (twin.JobRes, error) {
	if t.jobs[id%16] == nil {
		return twin.JobRes{Status: 13}, nil
	}
	return twin.JobRes{Status: twin.TWIN_OK, Found: t.jobs[id%16]}, nil
}

func (t *twinPort) Convert(_ context.Context, args twin.Operands) (twin.Converted, error) {
	left, right := args.Left, args.Right
	return twin.Converted{
		Difference:     uint32(left - right),
		WideDifference: uint64(left - right),
		Product:        left * right,
		Quotient:       left / right,
		ShortSum:       int32(int16(left + right)),
		ByteSum:        uint32(uint8(left + right)),
		CommonBits:     left&right != 0,
		Negated:        []uint32{uint32(-left), uint32(-right)},
	}, nil
}

func (t *twinPort) Hash(_ context.Context, data []byte) (hash uint32, _ error) {
	for _, one := range data {
		hash = hash*31 + uint32(one)
	}
	return hash, nil
}

type calculator struct{}

func (calculator) Divide(context.Context, calc.CalcArgs) (calc.CalcResult, error) {
	return calc.CalcResult{}, oncrpc.ErrProcUnavail
}

func (calculator) Add(_ context.Context, args calc.CalcArgs) (calc.CalcResult, error) {
	return calc.CalcResult{Ok: true, Value: args.Left + args.Right}, nil
}

// mirror returns the arguments of each call.
type mirror struct{}

func (mirror) Null(context.Context) error { return nil }

func (mirror) Scalars(_ context.Context, v gauntlet.GauntletScalars) (gauntlet.GauntletScalars, error) {
	return v, nil
}

func (mirror) Bytes(_ context.Context, v gauntlet.GauntletBytes) (gauntlet.GauntletBytes, error) {
	return v, nil
}

func (mirror) Arrays(_ context.Context, v gauntlet.GauntletArrays) (gauntlet.GauntletArrays, error) {
	return v, nil
}

func (mirror) Choice(_ context.Context, v gauntlet.GauntletChoice) (gauntlet.GauntletChoice, error) {
	return v, nil
}

func (mirror) Flag(_ context.Context, v gauntlet.GauntletFlag) (gauntlet.GauntletFlag, error) {
	return v, nil
}

func (mirror) List(_ context.Context, v gauntlet.GauntletEntry) (gauntlet.GauntletEntry, error) {
	return v, nil
}

func (mirror) Tree(_ context.Context, v gauntlet.GauntletTree) (gauntlet.GauntletTree, error) {
	return v, nil
}

func (mirror) Everything(_ context.Context, v gauntlet.GauntletEverything) (gauntlet.GauntletEverything, error) {
	return v, nil
}

func (mirror) Fail(_ context.Context, when int32) error {
	if when == 0 {
		panic("as told")
	}
	return errors.New("as told")
}

func (mirror) Only(_ context.Context, v int32) (int32, error)   { return v, nil }
func (mirror) Data(_ context.Context, v []byte) ([]byte, error) { return v, nil }

type prober struct {
	total uint32
}

func (*prober) Whoami(ctx context.Context) (string, error) {
	request := oncrpc.RequestFrom(ctx)
	claim := "none"
	if auth := request.Credential; auth != nil {
		claim = fmt.Sprintf("%s %d %d %v", auth.Machine, auth.UID, auth.GID, auth.GIDs)
	}
	return fmt.Sprintf("%s %s %d %d %s", request.Transport, request.Peer.Addr(), request.Peer.Port(), request.XID, claim), nil
}

func (*prober) Refuse(_ context.Context, way uint32) error {
	return []error{
		fmt.Errorf("not for you: %w", oncrpc.ErrAuthTooWeak),
		oncrpc.DenyAuth(4),
		oncrpc.ErrProgUnavail,
		oncrpc.VersionMismatch(2, 4),
		oncrpc.ErrGarbageArgs,
		// The failure of a call to another server.
		&oncrpc.Error{Code: oncrpc.ErrProgUnavail},
	}[way]
}

func (*prober) Zeros(_ context.Context, count uint32) ([]byte, error) {
	return make([]byte, count), nil
}

func (*prober) Hold(_ context.Context, path string) error {
	fmt.Println("holding")
	waitForFile(path)
	return nil
}

func (*prober) Missing(context.Context) error { return oncrpc.ErrProcUnavail }

func (p *prober) Post(ctx context.Context, left, right uint32) error {
	oncrpc.RequestFrom(ctx).NoReply()
	p.total += left * right
	return nil
}

func (p *prober) Total(context.Context) (uint32, error) { return p.total, nil }

func serve(ctx context.Context, options oncrpc.ServerOptions) {
	err := oncrpc.Serve(ctx, options,
		twin.TwinV1Service(&twinPort{}),
		calc.CalcV1Service(calculator{}),
		gauntlet.GauntletV2Service(mirror{}),
		gauntlet.GauntletV4Service(mirror{}),
		probe.EchoV3Service(mirror{}),
		probe.EchoV5Service(mirror{}),
		probe.ProbeV1Service(&prober{}),
	)
	if errors.Is(err, context.DeadlineExceeded) {
		log.Print(err)
	} else if err != nil {
		log.Fatal(err)
	}
}

func printPorts(tcp, udp netip.AddrPort) { fmt.Println(tcp.Port(), udp.Port()) }

func serverOptions(args []string) oncrpc.ServerOptions {
	given := map[string]string{}
	for _, arg := range args {
		name, value, _ := strings.Cut(arg, "=")
		given[name] = value
	}
	options := oncrpc.ServerOptions{Host: given["host"], OnReady: printPorts}
	if delete(given, "host"); len(given) == 0 {
		return options
	}
	number := func(name string) int {
		value, _ := strconv.Atoi(given[name])
		return value
	}
	options.Decoding = &xdr.Options{}
	options.Concurrent = given["concurrent"] != ""
	options.Limits = oncrpc.ServerLimits{
		RecordBytes:   cmp.Or(number("record"), 4<<20),
		BufferedBytes: int64(number("buffered")),
		Connections:   number("connections"),
		StallTimeout:  time.Duration(number("stall-ms")) * time.Millisecond,
		StopTimeout:   time.Duration(cmp.Or(number("stop-ms"), 600_000)) * time.Millisecond,
	}
	return options
}

func serveAsInC(ctx context.Context) {
	decoding := oncrpc.ServerDecoding()
	decoding.AllowUnknownEnums = true
	decoding.AllowTrailingBytes = true
	serve(ctx, oncrpc.ServerOptions{ReplaceRegistration: true, NoDuplicateCache: true, Decoding: decoding, OnReady: printPorts})
}

func serveEachTransport(ctx context.Context) {
	ready, done := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(done)
		serve(ctx, oncrpc.ServerOptions{NoUDP: true, ReplaceRegistration: true, OnReady: func(_, _ netip.AddrPort) { close(ready) }})
	}()
	<-ready
	serve(ctx, oncrpc.ServerOptions{NoTCP: true, OnReady: printPorts})
	<-done
}

func printOutcome(result any, err error) {
	if err != nil {
		result = err
	}
	fmt.Println(result)
}

func withConn(ctx context.Context, protocol, address string, prog, vers uint32, use func(*oncrpc.Conn)) {
	options := oncrpc.Options{UDP: protocol == "udp", RetransmitAfter: 50 * time.Millisecond}
	// Debian's rpc.rstatd sends more than rstat.x describes.
	options.Decoding.AllowTrailingBytes = prog == rstat.RSTATPROG
	conn, err := oncrpc.Dial(ctx, address, prog, vers, options)
	if err != nil {
		fmt.Println(err)
		return
	}
	defer conn.Close()
	use(conn)
}

func add(ctx context.Context, conn *oncrpc.Conn, left, right int32) {
	sum, err := calc.CalcV1Client{RPC: conn}.Add(ctx, calc.CalcArgs{Left: left, Right: right})
	printOutcome(sum.Value, err)
}

func batch(ctx context.Context, conn *oncrpc.Conn) {
	client, oneWay := probe.ProbeV1Client{RPC: conn}, probe.ProbeV1Client{RPC: conn.OneWay()}
	for number := range uint32(10) {
		must(oneWay.Post(ctx, number, 2))
	}
	printOutcome(client.Total(ctx))
	must(oneWay.Missing(ctx))
	printOutcome(client.Total(ctx))
	printOutcome(client.Total(ctx))
	// Nothing follows this call but the close.
	must(oneWay.Post(ctx, 5, 2))
}

func addAfterTimeout(ctx context.Context, address string) {
	conn, err := oncrpc.Dial(ctx, address, calc.CALC, calc.CALC_V1, oncrpc.Options{UDP: true, RetransmitAfter: time.Hour})
	must(err)
	brief, cancel := context.WithTimeout(ctx, 500*time.Millisecond)
	defer cancel()
	add(brief, conn, 0, 0)
	add(ctx, conn, 40, 2)
}

func must(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func main() {
	// The signals stay caught until the process ends, so that a repeated signal cannot change its exit code.
	ctx, _ := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	switch args := os.Args[2:]; os.Args[1] {
	case "serve":
		serve(ctx, serverOptions(args))
	case "serve-as-in-c":
		serveAsInC(ctx)
	case "serve-each-transport":
		serveEachTransport(ctx)
	case "add":
		for _, address := range args[1:] {
			withConn(ctx, args[0], address, calc.CALC, calc.CALC_V1, func(conn *oncrpc.Conn) { add(ctx, conn, 40, 2) })
		}
	case "boot-time":
		withConn(ctx, args[0], args[1], rstat.RSTATPROG, rstat.RSTATVERS_TIME, func(conn *oncrpc.Conn) {
			stats, err := rstat.RstatversTimeClient{RPC: conn}.Stats(ctx)
			printOutcome(stats.Boottime.TvSec, err)
		})
	case "batch":
		withConn(ctx, args[0], args[1], probe.PROBE, probe.PROBE_V1, func(conn *oncrpc.Conn) { batch(ctx, conn) })
	case "add-after-timeout":
		addAfterTimeout(ctx, args[0])
	}
}
