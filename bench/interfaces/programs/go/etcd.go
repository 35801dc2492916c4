package main

import (
	"log"
	"strconv"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// etcdStore uses etcd's Go client.
type etcdStore struct {
	client *clientv3.Client
	// Each caller creates its session with its first lock, and keeps it.
	sessions []*concurrency.Session
}

func init() {
	stores["etcd"] = func(address string, callers int) store {
		client := must(clientv3.New(clientv3.Config{Endpoints: []string{address}, DialTimeout: timeout}))
		return etcdStore{client, make([]*concurrency.Session, callers)}
	}
}

func (s etcdStore) get(_ int, key string) []byte { return must(s.client.Get(ctx, key)).Kvs[0].Value }

func (s etcdStore) put(_ int, key string, value []byte) { must(s.client.Put(ctx, key, string(value))) }

func (s etcdStore) scan(_ int, prefix string, sample int) (int, []byte) {
	pairs := must(s.client.Get(ctx, prefix, clientv3.WithPrefix())).Kvs
	for _, found := range pairs {
		use(found.Value)
	}
	return len(pairs), pairs[sample].Value
}

func etcdPuts(pairs []pair) []clientv3.Op {
	ops := make([]clientv3.Op, len(pairs))
	for i, one := range pairs {
		ops[i] = clientv3.OpPut(one.key, string(one.value))
	}
	return ops
}

func (s etcdStore) txn(_ int, pairs []pair) {
	check := clientv3.Compare(clientv3.Value(pairs[0].key), "=", string(pairs[0].value))
	if !must(s.client.Txn(ctx).If(check).Then(etcdPuts(pairs)...).Commit()).Succeeded {
		log.Fatal("the check of a transaction has failed")
	}
}

func (s etcdStore) putAll(pairs []pair) { must(s.client.Txn(ctx).Then(etcdPuts(pairs)...).Commit()) }

func (s etcdStore) lock(caller int) func() {
	if s.sessions[caller] == nil {
		s.sessions[caller] = must(concurrency.NewSession(s.client))
	}
	mutex := concurrency.NewMutex(s.sessions[caller], lockName)
	require(mutex.Lock(ctx))
	return func() { require(mutex.Unlock(ctx)) }
}

func (s etcdStore) watch(onPut func(key, value []byte)) {
	responses := s.client.Watch(ctx, dataPrefix, clientv3.WithPrefix(), clientv3.WithCreatedNotify())
	<-responses
	go func() {
		for response := range responses {
			require(response.Err())
			for _, event := range response.Events {
				onPut(event.Kv.Key, event.Kv.Value)
			}
		}
	}()
}

func (s etcdStore) visit(onKey func(key, value []byte, version int)) {
	for _, found := range must(s.client.Get(ctx, dataPrefix, clientv3.WithPrefix())).Kvs {
		onKey(found.Key, found.Value, int(found.Version))
	}
}

// etcd has no live settings. A program would read the keys once, and apply the events of a watch.
func (s etcdStore) followSettings(onChange func(settings)) {
	first := must(s.client.Get(ctx, settingsPrefix, clientv3.WithPrefix()))
	stored := map[string]string{}
	for _, found := range first.Kvs {
		stored[string(found.Key)] = string(found.Value)
	}
	responses := s.client.Watch(ctx, settingsPrefix, clientv3.WithPrefix(), clientv3.WithRev(first.Header.Revision+1))
	onChange(parseSettings(stored))
	for response := range responses {
		require(response.Err())
		for _, event := range response.Events {
			stored[string(event.Kv.Key)] = string(event.Kv.Value)
		}
		onChange(parseSettings(stored))
	}
}

func parseSettings(stored map[string]string) settings {
	parsed := settings{must(strconv.Atoi(stored[counterKey])), make(map[string]string, len(stored))}
	for key, value := range stored {
		if name, isData := strings.CutPrefix(key, dataPrefix); isData {
			parsed.Keys[name] = value
		}
	}
	return parsed
}
