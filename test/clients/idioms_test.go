// What only the client in Go has. SUNDIAL_SERVERS is the address of a server.
package idioms

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"io"
	"math/big"
	"net"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sundial.example/kv"
	"sundial.example/kv/oncrpc"
	"sundial.example/kv/xdr"
)

var ctx = context.Background()

func connect(t *testing.T, address string) *kv.Client {
	client, err := kv.New(kv.Config{Servers: []string{address}, Timeout: time.Minute, TryTimeout: time.Minute})
	is(t, err, nil)
	t.Cleanup(func() { client.Close() })
	return client
}

func is(t *testing.T, err, wanted error) {
	t.Helper()
	if !errors.Is(err, wanted) {
		t.Fatalf("%v is not %v", err, wanted)
	}
}

func TestACallThatIsCancelledBehindABlockedCallHasNotRun(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	is(t, err, nil)
	defer listener.Close()
	conn, err := oncrpc.Dial(ctx, listener.Addr().String(), 1, 1, oncrpc.Options{RecordLimit: 128 << 20})
	is(t, err, nil)
	defer conn.Close()
	call := func(ctx context.Context, bytes int) error {
		write := func(w *xdr.Writer) { w.Data = append(w.Data, make([]byte, bytes)...) }
		_, err := oncrpc.Call(ctx, conn, 1, 1, 1, write, func(*xdr.Reader) int { return 0 })
		return err
	}
	// This call does not fit in the socket's buffers, and the server reads only its first byte.
	go call(ctx, 64<<20)
	server, err := listener.Accept()
	is(t, err, nil)
	defer server.Close()
	_, err = server.Read(make([]byte, 1))
	is(t, err, nil)
	limited, cancel := context.WithTimeout(ctx, 50*time.Millisecond)
	defer cancel()
	var failure *oncrpc.Error
	if err = call(limited, 0); !errors.As(err, &failure) || failure.MayHaveRun {
		t.Fatalf("expected an error for a call that has not run; got %#v", err)
	}
}

func TestAWriteThatIsCancelledOnItsWayIsUncertain(t *testing.T) {
	cancelled, cancel := context.WithCancel(ctx)
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	is(t, err, nil)
	defer proxy.Close()
	go func() {
		client, _ := proxy.Accept()
		server, _ := net.Dial("tcp", os.Getenv("SUNDIAL_SERVERS"))
		go server.(*net.TCPConn).WriteTo(client)
		for call := make([]byte, 4096); ; {
			length, _ := client.Read(call)
			if strings.Contains(string(call[:length]), "cancelled") {
				cancel()
				return
			}
			server.Write(call[:length])
		}
	}()
	client := connect(t, proxy.Addr().String())
	_, err = client.Put(cancelled, "cancelled", nil)
	is(t, err, context.Canceled)
	is(t, err, kv.ErrUncertain)
	if _, err = client.Put(cancelled, "never sent", nil); err != context.Canceled {
		t.Fatal(err)
	}
}

func TestAWaiterThatGivesUpLeavesTheQueue(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	lock, err := client.Lock(ctx, "wanted", kv.LockOptions{TTL: time.Hour})
	is(t, err, nil)
	waiting, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, err := client.Lock(waiting, "wanted", kv.LockOptions{TTL: time.Hour})
		if !errors.Is(err, context.Canceled) {
			panic(err)
		}
	}()
	for change, err := range client.Watch(ctx, kv.Prefix("wanted/"), kv.WatchOptions{From: lock.Ticket + 1}) {
		is(t, err, nil)
		if cancel(); change.Kind == kv.KindDelete {
			break
		}
	}
	client.Close()
	<-lock.Context().Done()
	is(t, context.Cause(lock.Context()), kv.ErrLost)
}

func TestEachCheckHoldsWhereItShould(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	lease, err := client.Lease(ctx, time.Hour)
	is(t, err, nil)
	revision, err := client.Put(ctx, "n", []byte("5"), lease)
	is(t, err, nil)
	span := kv.Key("n")
	for _, checks := range [][]kv.Check{
		{kv.Equals("n", []byte("5")), kv.Differs("n", []byte("5"))},
		{kv.AtLeast("n", 4), kv.AtMost("n", 4)},
		{kv.CountAtMost(span, 2), kv.CountAtLeast(span, 2)},
		{kv.UnchangedSince(span, revision), kv.UnchangedSince(span, revision-1)},
		{kv.HasLease("n", lease), kv.HasRevision("n", revision+1)},
	} {
		var conflict *kv.ConflictError
		if _, err := client.Txn(ctx, kv.If(checks...)); !errors.As(err, &conflict) || !slices.Equal(conflict.Failed, []uint32{1}) {
			t.Error(checks, err)
		}
	}
}

func TestAWildcardNamesNoServer(t *testing.T) {
	public, key, _ := ed25519.GenerateKey(nil)
	wish := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"*.a.test", "b.test"},
	}
	der, err := x509.CreateCertificate(rand.Reader, wish, wish, public, key)
	is(t, err, nil)
	made, _ := x509.ParseCertificate(der)
	roots := x509.NewCertPool()
	roots.AddCert(made)
	server, err := net.Listen("tcp", "127.0.0.1:0")
	is(t, err, nil)
	defer server.Close()
	for name, wanted := range map[string]error{"x.a.test": oncrpc.ErrTLSFailed, "b.test": nil} {
		go func() {
			socket, _ := server.Accept()
			io.ReadFull(socket, make([]byte, 44))
			reply, _ := hex.DecodeString("80000020" + "000000010000000100000000" + "00000000000000085354415254544c53" + "00000000")
			socket.Write(reply)
			own := []tls.Certificate{{Certificate: [][]byte{der}, PrivateKey: key}}
			io.ReadAll(tls.Server(socket, &tls.Config{Certificates: own, NextProtos: []string{"sunrpc"}}))
		}()
		options := oncrpc.Options{TLS: &tls.Config{RootCAs: roots, ServerName: name}}
		_, err := oncrpc.Dial(ctx, server.Addr().String(), 1, 1, options)
		is(t, err, wanted)
	}
}

func TestMistakesAreRefused(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	_, err := client.Put(ctx, strings.Repeat("k", 4097), nil)
	is(t, err, kv.ErrInvalid)
	_, err = client.DeleteSpan(ctx, kv.Prefix(""))
	is(t, err, kv.ErrInvalid)
	_, err = client.Txn(ctx, kv.Do(slices.Repeat([]kv.Op{kv.Put("k", make([]byte, 1<<20))}, 5)...))
	is(t, err, kv.ErrTooLarge)
	_, err = kv.New(kv.Config{Servers: []string{"localhost"}})
	is(t, err, kv.ErrInvalid)
}
