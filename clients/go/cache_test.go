package kv

import (
	"fmt"
	"testing"

	wire "sundial.example/kv/gen/kv"
)

func acceptAll(Pair) error { return nil }

func applyEvent(state *cacheState, kind wire.KvEventKind, key string, revision uint64) {
	event := wire.KvEvent{Kind: kind, Pair: Pair{Key: []byte(key), ModRevision: revision}}
	state.apply(&wire.KvWatchOk{Events: []wire.KvEvent{event}, Next: revision + 1}, revision, now())
}

func TestNeitherALateResponseNorAnOlderCopyTakesACacheBackwards(t *testing.T) {
	state := newCacheState(defaultCacheBytes, acceptAll)
	state.replace(newCachedPairs())
	applyEvent(state, wire.KV_EVENT_PUT, "k", 1)
	applyEvent(state, wire.KV_EVENT_DELETE, "k", 2)
	applyEvent(state, wire.KV_EVENT_PUT, "k", 1)
	state.replace(&cachedPairs{revision: 1, byKey: map[string]*Pair{"k": {}}})
	if pair := state.get("k"); pair != nil || state.pairs.revision != 2 || state.pairs.bytes != 0 {
		t.Fatal(state.pairs)
	}
}

func TestOnlyAPollFromAfterAPauseMakesACacheCurrentAgain(t *testing.T) {
	state := newCacheState(defaultCacheBytes, acceptAll)
	state.dueAt = now() - overdueAfter
	sentAt := state.dueAt
	for responses := range 3 {
		if state.isCurrent() {
			t.Fatalf("the cache is current after %d old responses", responses)
		}
		state.apply(&wire.KvWatchOk{Next: 2}, 1, sentAt)
	}
	if state.apply(&wire.KvWatchOk{Next: 2}, 1, now()); !state.isCurrent() {
		t.Fatal("the cache is not current after a new poll")
	}
}

func TestReadersNeverSeeHalfAReload(t *testing.T) {
	const keys, reloads = 100, 100
	state := newCacheState(defaultCacheBytes, acceptAll)
	go func() {
		for revision := uint64(1); revision <= reloads; revision++ {
			loaded := newCachedPairs()
			loaded.revision = revision
			for key := range keys {
				loaded.apply(KindPut, Pair{Key: []byte{byte(key)}, ModRevision: revision})
			}
			state.replace(loaded)
		}
	}()
	for revision := uint64(0); revision < reloads; revision, _ = state.position() {
		pairs := state.all()
		for _, pair := range pairs {
			if len(pairs) != keys || pair.ModRevision != pairs[0].ModRevision {
				t.Fatal(len(pairs), pair, pairs[0])
			}
		}
	}
}

func TestASlowConsumerGetsTheNetChangesInBoundedMemory(t *testing.T) {
	const lastRevision = 20_000
	state := newCacheState(defaultCacheBytes, acceptAll)
	backlog := &changeBacklog{}
	state.subscribe(backlog)
	applyEvent(state, wire.KV_EVENT_PUT, "0", 1)
	for revision := uint64(2); revision <= lastRevision; revision += 2 {
		applyEvent(state, wire.KV_EVENT_PUT, fmt.Sprint(revision), revision)
		applyEvent(state, wire.KV_EVENT_DELETE, fmt.Sprint(revision-2), revision+1)
	}
	keys := map[string]bool{}
	count := 0
	for batch, ok := backlog.take(); ok; batch, ok = backlog.take() {
		for _, change := range batch.Changes {
			count++
			keys[string(change.Key)] = true
			if change.Kind == KindDelete {
				delete(keys, string(change.Key))
			}
		}
	}
	if len(keys) != 1 || !keys[fmt.Sprint(lastRevision)] || count > lastRevision/5 || backlog.bytes != 0 {
		t.Fatal(keys, count, backlog.bytes)
	}
}
