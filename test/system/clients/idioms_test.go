// What only the client in Go has. SUNDIAL_SERVERS and SUNDIAL_OTHER_CLUSTER are the addresses of two separate servers.
package idioms

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"iter"
	"math/big"
	"net"
	"os"
	"regexp"
	"runtime"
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
	for change, err := range client.Watch(ctx, kv.Prefix("wanted/"), kv.WatchOptions{From: lock.Ticket + 1, WithLocks: true}) {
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

func TestTheLastPrefixCanBeDeleted(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	for _, key := range []string{"\xfe", "\xff", strings.Repeat("\xff", 4096)} {
		_, err := client.Put(ctx, key, nil)
		is(t, err, nil)
	}
	if deleted, err := client.DeleteSpan(ctx, kv.Prefix("\xff")); deleted != 2 || err != nil {
		t.Fatalf("got %d, %v; want 2 deleted keys", deleted, err)
	}
}

func TestMistakesAreRefused(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	_, err := client.Put(ctx, strings.Repeat("k", 4097), nil)
	is(t, err, kv.ErrInvalid)
	is(t, err, kv.ErrOutOfLimits)
	_, err = client.Txn(ctx, kv.If(kv.AtMost("k", 1<<62)))
	is(t, err, kv.ErrInvalid)
	_, err = client.DeleteSpan(ctx, kv.Prefix(""))
	is(t, err, kv.ErrInvalid)
	_, err = client.Txn(ctx, kv.Do(slices.Repeat([]kv.Op{kv.Put("k", make([]byte, 1<<20))}, 5)...))
	is(t, err, kv.ErrTooLarge)
	_, err = kv.New(kv.Config{Servers: []string{"localhost"}})
	is(t, err, kv.ErrInvalid)
}

func collect[T any](t *testing.T, items iter.Seq2[T, error]) (all []T) {
	t.Helper()
	for item, err := range items {
		is(t, err, nil)
		all = append(all, item)
	}
	return all
}

// concurrently runs count calls at the same time, and returns their errors.
func concurrently(count int, call func(index int) error) (errs []error) {
	results := make(chan error)
	for index := range count {
		go func() { results <- call(index) }()
	}
	for range count {
		errs = append(errs, <-results)
	}
	return errs
}

func TestACallReportsALostLockButNoOtherCauseOfItsContext(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	lock, err := client.Lock(ctx, "ended", kv.LockOptions{})
	is(t, err, nil)
	is(t, errors.Join(concurrently(3, func(int) error { return lock.Release(ctx) })...), nil)
	_, err = client.Txn(lock.Context(), kv.Do(kv.Put("late", nil)))
	is(t, err, kv.ErrLost)
	is(t, err, context.Canceled)
	group, cancel := context.WithCancelCause(ctx)
	cancel(kv.ErrNotFound)
	if _, err = client.Delete(group, "late"); err != context.Canceled {
		t.Fatal(err)
	}
}

func TestWithLockReleasesAfterAPanicAndReportsOnlyAnUnintendedLoss(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	run := func(work func(context.Context, *kv.Lock) error) error {
		return client.WithLock(ctx, "guarded", kv.LockOptions{NoWait: true}, work)
	}
	func() {
		defer func() { recover() }()
		run(func(context.Context, *kv.Lock) error { panic("failed") })
	}()
	is(t, run(func(ctx context.Context, lock *kv.Lock) error { return lock.Release(ctx) }), nil)
	is(t, run(func(ctx context.Context, lock *kv.Lock) error {
		_, err := connect(t, os.Getenv("SUNDIAL_SERVERS")).Delete(ctx, lock.Place)
		return err
	}), kv.ErrLost)
	is(t, run(func(ctx context.Context, _ *kv.Lock) error { return client.Shutdown(ctx) }), kv.ErrLost)
}

func TestShutdownReleasesALockOnlyAfterItsWorkHasReturned(t *testing.T) {
	client, rival := connect(t, os.Getenv("SUNDIAL_SERVERS")), connect(t, os.Getenv("SUNDIAL_SERVERS"))
	options := kv.LockOptions{TTL: time.Hour, NoWait: true}
	stopped := make(chan error, 1)
	is(t, client.WithLock(ctx, "busy", options, func(guarded context.Context, _ *kv.Lock) error {
		go func() { stopped <- client.Shutdown(ctx) }()
		<-guarded.Done()
		for range 5 {
			_, err := rival.Lock(ctx, "busy", options)
			is(t, err, kv.ErrConflict)
		}
		return nil
	}), kv.ErrLost)
	is(t, <-stopped, nil)
	_, err := rival.Lock(ctx, "busy", options)
	is(t, err, nil)
}

func TestShutdownEndsTheContextOfALockAndWaitsForItsRelease(t *testing.T) {
	client, rival := connect(t, os.Getenv("SUNDIAL_SERVERS")), connect(t, os.Getenv("SUNDIAL_SERVERS"))
	options := kv.LockOptions{TTL: time.Hour, NoWait: true}
	lock, err := client.Lock(ctx, "manual", options)
	is(t, err, nil)
	stopped := make(chan error, 1)
	go func() { stopped <- client.Shutdown(ctx) }()
	<-lock.Context().Done()
	_, err = rival.Lock(ctx, "manual", options)
	is(t, err, kv.ErrConflict)
	is(t, lock.Release(ctx), nil)
	_, err = rival.Lock(ctx, "manual", options)
	is(t, err, nil)
	is(t, <-stopped, nil)
}

func TestShutdownWithoutADeadlineGivesUpALockAfterTheTimeout(t *testing.T) {
	client, err := kv.New(kv.Config{Timeout: 2 * time.Second})
	is(t, err, nil)
	options := kv.LockOptions{TTL: time.Hour}
	lock, err := client.Lock(ctx, "forgotten", options)
	is(t, err, nil)
	is(t, client.Shutdown(ctx), kv.ErrLost)
	is(t, lock.Release(ctx), kv.ErrLost)
	options.NoWait = true
	_, err = connect(t, os.Getenv("SUNDIAL_SERVERS")).Lock(ctx, "forgotten", options)
	is(t, err, kv.ErrConflict)
}

func TestACancelledIteratorYieldsNoBufferedItems(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	span := kv.Prefix("buffered/")
	first, err := client.Put(ctx, "buffered/a", nil)
	is(t, err, nil)
	_, err = client.Put(ctx, "buffered/b", nil)
	is(t, err, nil)
	scanning, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, err := range client.Scan(scanning, span) {
		is(t, err, scanning.Err())
		cancel()
	}
	watching, cancel := context.WithCancel(ctx)
	defer cancel()
	for _, err := range client.WatchBatches(watching, span, kv.WatchOptions{From: first}) {
		is(t, err, watching.Err())
		cancel()
	}
}

func TestALeaseIsHandedOverByItsID(t *testing.T) {
	first := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	lease, err := first.Lease(ctx, time.Hour)
	is(t, err, nil)
	lease.Detach()
	is(t, lease.Release(ctx), nil)
	is(t, first.Shutdown(ctx), nil)
	id, err := kv.ParseLeaseID(kv.LeaseID(lease.ID).String())
	is(t, err, nil)
	second := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	_, err = second.Put(ctx, "handed", []byte("over"), id)
	is(t, err, nil)
	entry := collect(t, second.EntriesWithValues(ctx, kv.Key("handed")))[0]
	if entry.Lease != id || entry.TTL != time.Hour || string(entry.Value) != "over" {
		t.Fatal(entry)
	}
	is(t, second.RevokeLease(ctx, id), nil)
	_, err = second.RenewLease(ctx, id)
	is(t, err, kv.ErrLost)
	_, err = second.Put(ctx, "handed", nil, kv.LeaseID{})
	is(t, err, kv.ErrInvalid)
}

func TestEntriesAndHistorySpanSeveralPages(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	is(t, errors.Join(concurrently(1100, func(index int) error {
		_, err := client.Txn(ctx, kv.Do(kv.Add("paged", 1), kv.Put(fmt.Sprintf("paged/%04d", index), nil)))
		return err
	})...), nil)
	pairs := 0
	for page, err := range client.Pages(ctx, kv.Prefix("paged/"), kv.Limit(2000)) {
		is(t, err, nil)
		pairs += len(page.Pairs)
		clear(page.Next)
	}
	if pairs != 1100 {
		t.Error("modifying a page changed the number of pairs to", pairs)
	}
	versions := collect(t, client.History(ctx, "paged", kv.Limit(1050)))
	if len(versions) != 1050 || string(versions[1049].Value) != "51" {
		t.Error(len(versions), versions[len(versions)-1])
	}
	entries := collect(t, client.Entries(ctx, kv.Prefix("paged/"), kv.Reverse(), kv.Limit(1050)))
	if len(entries) != 1050 || string(entries[1049].Key) != "paged/0050" || entries[1049].IsExpiryUnknown {
		t.Error(len(entries), entries[len(entries)-1])
	}
	if levels := collect(t, client.Entries(ctx, kv.Prefix("paged"), kv.Levels('/'))); len(levels) != 2 || !levels[1].IsLevel {
		t.Error(levels)
	}
	if none := collect(t, client.Entries(ctx, kv.Span{Start: "paged", End: "paged"})); none != nil {
		t.Error(none)
	}
}

func TestOnlyTheSentWritesOfABurstAreUncertain(t *testing.T) {
	const limit = 1000
	cancelled, cancel := context.WithCancel(ctx)
	defer cancel()
	proxy, err := net.Listen("tcp", "127.0.0.1:0")
	is(t, err, nil)
	defer proxy.Close()
	// The proxy swallows the writes. It cancels them when a ping follows, which shows that the client sends no more.
	go func() {
		defer cancel()
		client, _ := proxy.Accept()
		server, _ := net.Dial("tcp", os.Getenv("SUNDIAL_SERVERS"))
		go io.Copy(client, server)
		for writes := 0; ; {
			call := make([]byte, 4, 256)
			if _, err := io.ReadFull(client, call); err != nil {
				return
			}
			call = call[:4+call[3]]
			io.ReadFull(client, call[4:])
			if strings.Contains(string(call), "burst") {
				writes++
			} else if writes < limit {
				server.Write(call)
			} else {
				return
			}
		}
	}()
	client := connect(t, proxy.Addr().String())
	errs := concurrently(3*limit, func(index int) error {
		_, err := client.Put(cancelled, fmt.Sprint("burst/", index), nil)
		return err
	})
	if uncertain := slices.DeleteFunc(errs, func(err error) bool { return err == context.Canceled }); len(uncertain) != limit {
		t.Fatal(len(uncertain))
	}
}

func TestCloseLeavesNoQueueEntryAndNoGoroutine(t *testing.T) {
	holder := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	options := kv.LockOptions{TTL: time.Hour}
	lock, err := holder.Lock(ctx, "crowded", options)
	is(t, err, nil)
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	for range 200 {
		go client.Lock(ctx, "crowded", options)
	}
	for range holder.Watch(ctx, kv.Prefix("crowded/"), kv.WatchOptions{From: lock.Ticket + 1, WithLocks: true}) {
		break
	}
	client.Close()
	if count, err := holder.Count(ctx, kv.Prefix("crowded/"), kv.WithLocks()); count != 1 {
		t.Fatal(count, err)
	}
	holder.Close()
	stacks := make([]byte, 1<<20)
	for ofClient := regexp.MustCompile(`sundial\.example/kv(\.|/internal)`); ofClient.Match(stacks[:runtime.Stack(stacks, true)]); {
		time.Sleep(10 * time.Millisecond)
	}
}

func TestShutdownLetsDeleteSpanFinish(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	for batch := range 4 {
		var puts []kv.Op
		for n := range 1000 {
			puts = append(puts, kv.Put(fmt.Sprintf("series/%d/%d", batch, n), nil))
		}
		_, err := client.Txn(ctx, kv.Do(puts...))
		is(t, err, nil)
	}
	result := make(chan error, 1)
	go func() {
		_, err := client.DeleteSpan(ctx, kv.Prefix("series/"))
		result <- err
	}()
	for len(result) == 0 {
		left, err := client.Count(ctx, kv.Prefix("series/"))
		is(t, err, nil)
		if left < 4000 {
			break
		}
	}
	is(t, client.Shutdown(ctx), nil)
	is(t, <-result, nil)
}

func TestADeletionSparesManyLocks(t *testing.T) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	for index := range 150 {
		name := fmt.Sprint("spared/", index)
		_, err := client.Lock(ctx, name, kv.LockOptions{TTL: time.Hour})
		is(t, err, nil)
		var puts []kv.Op
		for _, suffix := range []string{"", "/0", "/007", "/a", "/b", "/c", "/d", "/e"} {
			puts = append(puts, kv.Put(name+suffix, nil))
		}
		_, err = client.Txn(ctx, kv.Do(puts...))
		is(t, err, nil)
	}
	deleted, err := client.DeleteSpan(ctx, kv.Prefix("spared/"))
	is(t, err, nil)
	locks := 0
	for entry := range client.Entries(ctx, kv.Prefix("spared/"), kv.WithLocks()) {
		if entry.IsLock {
			locks++
		}
	}
	if deleted != 1200 || locks != 150 {
		t.Fatalf("deleted %d keys and left %d locks", deleted, locks)
	}
}

func TestWithLocksIsRejectedForASingleKey(t *testing.T) {
	_, err := connect(t, os.Getenv("SUNDIAL_SERVERS")).Get(ctx, "k", kv.WithLocks())
	is(t, err, kv.ErrInvalid)
}
