package main

import "sundial.example/kv"

// sundialStore uses Sundial's Go client.
type sundialStore struct{ client *kv.Client }

func init() {
	stores["sundial"] = func(address string, _ int) store {
		return sundialStore{must(kv.New(kv.Config{Servers: []string{address}, Timeout: timeout}))}
	}
}

func (s sundialStore) get(_ int, key string) []byte { return must(s.client.Get(ctx, key)).Value }

func (s sundialStore) put(_ int, key string, value []byte) { must(s.client.Put(ctx, key, value)) }

func (s sundialStore) scan(_ int, prefix string, sample int) (count int, value []byte) {
	for found, err := range s.client.Scan(ctx, kv.Prefix(prefix)) {
		require(err)
		use(found.Value)
		if count == sample {
			value = found.Value
		}
		count++
	}
	return count, value
}

func sundialPuts(pairs []pair) []kv.Op {
	ops := make([]kv.Op, len(pairs))
	for i, one := range pairs {
		ops[i] = kv.Put(one.key, one.value)
	}
	return ops
}

func (s sundialStore) txn(_ int, pairs []pair) {
	must(s.client.Txn(ctx, kv.If(kv.Equals(pairs[0].key, pairs[0].value)).Then(sundialPuts(pairs)...)))
}

func (s sundialStore) putAll(pairs []pair) { must(s.client.Txn(ctx, kv.Do(sundialPuts(pairs)...))) }

func (s sundialStore) lock(int) func() {
	lock := must(s.client.Lock(ctx, lockName, kv.LockOptions{}))
	return func() { require(lock.Release(ctx)) }
}

func (s sundialStore) watch(onPut func(key, value []byte)) {
	ready := make(chan struct{})
	go func() {
		for batch, err := range s.client.WatchBatches(ctx, kv.Prefix(dataPrefix), kv.WatchOptions{}) {
			require(err)
			if batch.Kind == kv.KindReady {
				close(ready)
			}
			for _, change := range batch.Changes {
				onPut(change.Key, change.Value)
			}
		}
	}()
	<-ready
}

func (s sundialStore) visit(onKey func(key, value []byte, version int)) {
	for found, err := range s.client.Scan(ctx, kv.Prefix(dataPrefix)) {
		require(err)
		onKey(found.Key, found.Value, int(found.KeyVersion))
	}
}

func (s sundialStore) followSettings(onChange func(settings)) {
	live := must(s.client.Settings[settings](ctx, settingsPrefix, kv.SettingsOptions{OnError: require}))
	for value, err := range live.Values(ctx) {
		onChange(must(value, err))
	}
}
