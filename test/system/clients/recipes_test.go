// Tests of the Go client's namespaces, caches, registrations, leaders and updates, beyond the shared scenarios.
package idioms

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"sundial.example/kv"
	wire "sundial.example/kv/gen/kv"
)

type texts = kv.Namespace[string]

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func prints(t *testing.T, wanted string, values ...any) {
	t.Helper()
	if text := strings.TrimSpace(fmt.Sprintln(values...)); text != wanted {
		t.Fatalf("%q is not %q", text, wanted)
	}
}

// ownNamespace returns a new client, and a namespace that no other test uses.
func ownNamespace(t *testing.T) (*kv.Client, *texts) {
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	return client, kv.WithCodec(client.Namespace(t.Name()+"/"), kv.Text())
}

func TestNothingLeavesANamespace(t *testing.T) {
	_, outer := ownNamespace(t)
	must(outer.Txn(ctx, kv.Do(kv.Put("a", nil), kv.Put("a/", nil), kv.Put("a0", nil))))
	inner := outer.Namespace("a/")
	done := must(inner.Txn(ctx, kv.If(kv.CountAtMost(kv.Span{}, 0)).Then(kv.PutNumbered("q/", []byte("job")))))
	pairs := must(inner.Txn(ctx, kv.Do(kv.GetSpan(kv.Span{}, 0)))).Results[0].Pairs
	key := fmt.Sprintf("q/%016x", done.Results[0].Number)
	prints(t, "1 job "+key, len(pairs), must(inner.Decode(pairs[0])), string(pairs[0].Key))
	prints(t, "[q/]", fmt.Sprintf("%s", collect(t, inner.Keys(ctx, kv.Span{}, kv.Levels('/')))))
	prints(t, key, collect(t, inner.History(ctx, key))[0].Key)
	for _, span := range []kv.Span{{Start: "b"}, {End: "\xff"}} {
		entries := collect(t, inner.Entries(ctx, span, kv.Reverse()))
		prints(t, "1 "+key, len(entries), string(entries[0].Key))
	}

	_, err := inner.Delete(ctx, "")
	is(t, err, kv.ErrOutOfLimits)
	_, err = inner.DeleteSpan(ctx, kv.Prefix(""))
	is(t, err, kv.ErrInvalid)
	_, err = inner.Txn(ctx, kv.Do(kv.DeleteSpan(kv.Prefix(""), 0)))
	is(t, err, kv.ErrInvalid)
	prints(t, "1 3", must(inner.DeleteSpan(ctx, kv.Span{Start: "b"})), must(outer.Count(ctx, kv.Span{})))

	lock := must(inner.Lock(ctx, "lock", kv.LockOptions{TTL: time.Hour}))
	for holder, err := range inner.Holders(ctx, "lock") {
		prints(t, lock.Place, string(must(holder, err).Key))
		break
	}
}

func TestConcurrentWatchesStripTheirPrefixesAndOutlastAnUndecodableValue(t *testing.T) {
	_, outer := ownNamespace(t)
	done := must(outer.Txn(ctx, kv.Do(kv.Put("a/bad", []byte{0xff}), kv.Put("a/good", []byte("v")))))
	var keys [2]string
	errs := concurrently(2, func(index int) (undecodable error) {
		watched := outer.Namespace("a/"[:2*index])
		for change, err := range watched.Watch(ctx, kv.Span{}, kv.WatchOptions{From: done.Revision}) {
			keys[index] = must(change, err).Key
			if _, err = change.Value(); err == nil {
				break
			}
			undecodable = err
		}
		return undecodable
	})
	is(t, errs[0], kv.ErrUndecodable)
	prints(t, "[a/good good] true", keys, strings.Contains(errs[0].Error(), "a/bad"))
}

func TestACodecConvertsAndValidatesValues(t *testing.T) {
	_, space := ownNamespace(t)
	headers := kv.WithCodec(space, kv.XDR(wire.WriteKvHeader, wire.ReadKvHeader))
	must(headers.Put(ctx, "k", wire.KvHeader{Term: 7}))
	items := must(headers.GetMany(ctx, []string{"none", "k"}))
	prints(t, "<nil> 7", items[0], must(items[1].Value()).Term)
	_, err := space.Put(ctx, "k", "\xff")
	is(t, err, kv.ErrInvalid)
}

func TestAnUpdateLeavesStoredJSONWithInvalidTextUnchanged(t *testing.T) {
	type user struct {
		Name   string
		Logins int
	}
	const latin1 = "{\"Name\":\"M\xfcller\",\"Logins\":1}"
	_, space := ownNamespace(t)
	raw := kv.WithCodec(space, kv.Bytes())
	must(raw.Put(ctx, "user", []byte(latin1)))
	err := kv.WithCodec(space, kv.JSON[user]()).Update(ctx, func(tx *kv.Tx[user]) error {
		record, err := tx.Get("user")
		if err != nil {
			return err
		}
		record.Logins++
		return tx.Put("user", record)
	})
	is(t, err, kv.ErrUndecodable)
	prints(t, latin1, string(must(must(raw.Get(ctx, "user")).Value())))
}

func TestGetManyReadsOneRevisionDuringWrites(t *testing.T) {
	_, space := ownNamespace(t)
	var written atomic.Bool
	write := kv.Do(kv.Add("a", 1), kv.Add("b", 1))
	must(space.Txn(ctx, write))
	go func() {
		defer written.Store(true)
		for range 20 {
			space.Txn(ctx, write)
		}
	}()
	for !written.Load() {
		items := must(space.GetMany(ctx, []string{"a", "b"}))
		prints(t, must(items[0].Value()), must(items[1].Value()))
	}
}

func TestACacheReturnsCopiesAndEndsWithItsClient(t *testing.T) {
	client, space := ownNamespace(t)
	cache := must(kv.WithCodec(space, kv.Bytes()).Cache(ctx, kv.Span{}, kv.CacheOptions{}))
	must(space.Put(ctx, "k", "v"))
	is(t, cache.WaitFor(ctx, must(client.Put(ctx, "uncached", nil))), nil)
	clear(must(cache.Get("k")))
	clear(must(must(cache.Entries())[0].Value()))
	for batch, err := range cache.Changes(ctx) {
		clear(must(must(batch, err).Changes[0].Value()))
		break
	}
	prints(t, "v true", string(must(cache.Get("k"))), cache.IsCurrent())
	client.Close()
	is(t, cache.WaitFor(ctx, 1<<50), kv.ErrClosed)
}

func TestARegistrationKeepsAnUpdatedKeyAndReportsARevokedLease(t *testing.T) {
	client, space := ownNamespace(t)
	losses := make(chan error, 2)
	me := must(space.Register(ctx, "me", "first", kv.RegisterOptions{TTL: time.Hour, OnLoss: func(err error) { losses <- err }}))
	revision := must(space.Put(ctx, "me", "updated", kv.KeepExpiry, kv.IfExists))
	is(t, client.RevokeLease(ctx, collect(t, space.Entries(ctx, kv.Span{}))[0].Lease), nil)
	is(t, <-losses, kv.ErrLost)
	for change, err := range space.Watch(ctx, kv.Span{}, kv.WatchOptions{From: revision + 1}) {
		if must(change, err).Kind == kv.KindPut {
			break
		}
	}
	prints(t, "1h0m0s", collect(t, space.Entries(ctx, kv.Span{}))[0].TTL)
	is(t, me.Close(), nil)
	prints(t, "0 0 CLOSED", must(space.Count(ctx, kv.Span{})), len(losses), me.Err())
}

// relayUntil relays connections to the usual server until first ends, and then to the other cluster.
func relayUntil(t *testing.T, first context.Context) (address string) {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	go func() {
		for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
			variable := "SUNDIAL_OTHER_CLUSTER"
			if conn := client; first.Err() == nil {
				variable = "SUNDIAL_SERVERS"
				context.AfterFunc(first, func() { conn.Close() })
			}
			server := must(net.Dial("tcp", os.Getenv(variable)))
			go io.Copy(client, server)
			go io.Copy(server, client)
		}
	}()
	return listener.Addr().String()
}

func TestARegistrationEndsVisiblyInAnotherClusterAndItsCallbackCanCloseTheClient(t *testing.T) {
	first, restore := context.WithCancel(ctx)
	client := connect(t, relayUntil(t, first))
	losses := make(chan error)
	me := must(client.Register(ctx, t.Name(), nil, kv.RegisterOptions{TTL: time.Hour, OnLoss: func(err error) {
		client.Close()
		losses <- err
	}}))
	restore()
	is(t, <-losses, kv.ErrOtherCluster)
	<-me.Done()
	is(t, me.Err(), kv.ErrOtherCluster)
	prints(t, "false", me.IsRegistered())
}

func TestALeaderCampaignsAgainAfterAnOutageAndAfterAFencedWrite(t *testing.T) {
	client, space := ownNamespace(t)
	operator := connect(t, os.Getenv("SUNDIAL_SERVERS")).Namespace(t.Name() + "/")
	terms := 0
	stopped := make(chan error)
	err := space.Lead(ctx, "lock", kv.LeadOptions{TTL: time.Hour}, func(leading context.Context, lock *kv.Lock) error {
		switch terms++; terms {
		case 1:
			return kv.ErrUnavailable
		case 2:
			must(operator.Delete(ctx, lock.Place))
			_, err := space.Txn(ctx, kv.If(kv.Exists(lock.Place)))
			return err
		}
		go func() { stopped <- client.Shutdown(ctx) }()
		<-leading.Done()
		is(t, lock.Err(), nil)
		return io.ErrShortWrite
	})
	is(t, err, io.ErrShortWrite)
	is(t, <-stopped, nil)
}

func TestAnUpdateReadsOneRevisionWhileAMissingKeyComesAndGoes(t *testing.T) {
	_, space := ownNamespace(t)
	must(space.Put(ctx, "other", ""))
	err := space.Update(ctx, func(tx *kv.Tx[string]) error {
		must(tx.Get("other"))
		must(space.Put(ctx, "k", "brief"))
		_, err := tx.Get("k")
		is(t, err, kv.ErrNotFound)
		must(space.Delete(ctx, "k"))
		return tx.Put("k", "mine")
	})
	prints(t, "<nil> mine", err, must(must(space.Get(ctx, "k")).Value()))
}

func TestAnIgnoredErrorOfATxPreventsTheCommit(t *testing.T) {
	_, space := ownNamespace(t)
	var escaped *kv.Tx[string]
	err := space.Update(ctx, func(tx *kv.Tx[string]) error {
		escaped = tx
		tx.Put("k", "v")
		tx.Get("")
		return nil
	})
	is(t, err, kv.ErrOutOfLimits)
	is(t, escaped.Delete("k"), kv.ErrInvalid)
	prints(t, "0", must(space.Count(ctx, kv.Span{})))
}

func TestAnUpdateRetriesIfItsValuesAreTooLargeToFetchWithTheCommit(t *testing.T) {
	_, space := ownNamespace(t)
	runs := 0
	err := space.Update(ctx, func(tx *kv.Tx[string]) error {
		runs++
		for _, key := range []string{"a", "b"} {
			if tx.Get(key); runs == 1 {
				must(space.Put(ctx, key, strings.Repeat("x", 600_000)))
			}
		}
		return tx.Delete("a")
	})
	prints(t, "<nil> 2", err, runs)
}

func TestTheContendersOfOneClientTakeTurnsAndKeepTheExpiry(t *testing.T) {
	_, space := ownNamespace(t)
	const contenders = 30
	numbers := kv.WithCodec(space, kv.JSON[int]())
	added := concurrently(3, func(int) error {
		_, err := numbers.AddExpiring(ctx, "k", 1, time.Hour)
		return err
	})
	var runs atomic.Int32
	updated := concurrently(contenders, func(int) error {
		return numbers.Update(ctx, func(tx *kv.Tx[int]) error {
			runs.Add(1)
			must(tx.Range(kv.Prefix("quiet/")))
			return tx.Put("k", must(tx.Get("k"))+1)
		})
	})
	is(t, errors.Join(append(added, updated...)...), nil)
	entry := collect(t, numbers.EntriesWithValues(ctx, kv.Key("k")))[0]
	prints(t, "33 1h0m0s true", must(numbers.Decode(entry.Pair)), entry.TTL, runs.Load() <= 3*contenders)
}

func TestACacheCanLeaveOutLocks(t *testing.T) {
	space := connect(t, os.Getenv("SUNDIAL_SERVERS")).Namespace(t.Name() + "/")
	must(space.Lock(ctx, "before", kv.LockOptions{TTL: time.Hour}))
	cache := must(space.Cache(ctx, kv.Span{}, kv.CacheOptions{WithoutLocks: true}))
	must(space.Lock(ctx, "after", kv.LockOptions{TTL: time.Hour}))
	is(t, cache.WaitFor(ctx, must(space.Put(ctx, "data", nil))), nil)
	prints(t, "1", len(must(cache.Entries())))
}

func TestALeaderOutlastsAnInnerLossAndLogsTheFailuresThatItDoesNotReturn(t *testing.T) {
	var logged strings.Builder
	defer log.SetOutput(log.Writer())
	log.SetOutput(&logged)
	client := connect(t, os.Getenv("SUNDIAL_SERVERS"))
	for _, atStop := range []error{nil, errors.New("not saved")} {
		running, stop := context.WithCancel(ctx)
		defer stop()
		runs := 0
		err := client.Lead(running, "locks/inner-loss", kv.LeadOptions{}, func(ctx context.Context, _ *kv.Lock) error {
			if runs++; runs == 1 {
				return errors.Join(context.Canceled, kv.ErrLost)
			}
			stop()
			return errors.Join(ctx.Err(), atStop)
		})
		prints(t, "2 <nil>", runs, err)
	}
	prints(t, "3 1", strings.Count(logged.String(), "a leader failed"), strings.Count(logged.String(), "not saved"))
}
