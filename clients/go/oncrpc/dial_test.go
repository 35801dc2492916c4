package oncrpc

import (
	"context"
	"errors"
	"net"
	"slices"
	"syscall"
	"testing"

	"sundial.example/kv/internal/tcp"
	"sundial.example/kv/xdr"
)

// replying returns a dialer for an in-memory server that answers one call with the given result.
func replying(result []byte, dialed *[]string) tcp.DialFunc {
	return func(_ context.Context, _, address string) (net.Conn, error) {
		*dialed = append(*dialed, address)
		client, server := net.Pipe()
		go func() {
			if call, err := readRecord(server, 1024); err == nil {
				reply := slices.Concat(make([]byte, 11), []byte{msgReply}, make([]byte, 16), result)
				finishCall(reply, xdr.NewReader(call).Uint32())
				server.Write(reply)
			}
		}()
		return client, nil
	}
}

func TestADialerAlsoConnectsToRpcbind(t *testing.T) {
	var dialed []string
	conn, err := Dial(context.Background(), "tunnel.invalid", 1, 1, Options{Dialer: replying([]byte{0, 0, 0, 42}, &dialed)})
	if err != nil || !slices.Equal(dialed, []string{"tunnel.invalid:111", "tunnel.invalid:42"}) {
		t.Fatal(dialed, err)
	}
	conn.Close()
}

func TestAServiceIsFoundAtAnotherAddressDespiteTrailingBytes(t *testing.T) {
	var dialer tcp.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
		result := make([]byte, 8)
		if address == "127.0.0.1:111" {
			result[3] = 42
		}
		return replying(result, new([]string))(ctx, network, address)
	}
	resolve := func(context.Context, string) []string { return []string{"::1", "127.0.0.1"} }
	options := Options{Dialer: dialer, Decoding: xdr.Options{AllowTrailingBytes: true}}
	host, port, err := findService(context.Background(), "db.invalid", 1, 1, options, resolve)
	if err != nil || host != "127.0.0.1" || port != "42" {
		t.Fatal(host, port, err)
	}
}

func TestDecodingOptionsApplyToReplies(t *testing.T) {
	result := []byte{0, 0, 0, 1, 'a', 9, 9, 9, 0, 0, 0, 0}
	read := func(r *xdr.Reader) string {
		for range 200 {
			r.Enter()
		}
		return r.Text(1, "text")
	}
	for decoding, wanted := range map[xdr.Options]error{
		{}:                xdr.ErrTooDeep,
		{DepthLimit: 200}: xdr.ErrBadPadding,
		{DepthLimit: 200, AllowNonZeroPadding: true}:                           xdr.ErrTrailing,
		{DepthLimit: 200, AllowNonZeroPadding: true, AllowTrailingBytes: true}: nil,
	} {
		ctx := context.Background()
		conn, err := Dial(ctx, "tunnel.invalid:1", 1, 1, Options{Dialer: replying(result, new([]string)), Decoding: decoding})
		if err != nil {
			t.Fatal(err)
		}
		if _, err = Call(ctx, conn, 1, 1, 1, func(*xdr.Writer) {}, read); !errors.Is(err, wanted) {
			t.Error(decoding, err)
		}
		conn.Close()
	}
}

func TestReservedPortsExcludeOtherServices(t *testing.T) {
	ports := reservedPorts("665\r\n# 666\n\n 667 # a service\n")
	if !slices.Equal(ports[:2], []int{666, 668}) || slices.Contains(ports, 993) || slices.Max(ports) != 1023 {
		t.Fatal(ports)
	}
}

func TestAReservedPortIsUsedOrThePermissionIsMissing(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	// With this many connections, some random choices collide.
	for range 60 {
		conn, err := Dial(context.Background(), listener.Addr().String(), 1, 1, Options{ReservedPort: true})
		if errors.Is(err, syscall.EACCES) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		// A reset frees the port immediately.
		conn.socket.(*net.TCPConn).SetLinger(0)
		if port := conn.socket.LocalAddr().(*net.TCPAddr).Port; port > lastReservedPort {
			t.Fatal(port)
		}
	}
}
