import type { StateMachine } from "../../../src/kv/native/state/state-machine.ts";
import { ChangeChains } from "../../../src/kv/native/store/index/change-chains.ts";
import type { MvccStore } from "../../../src/kv/native/store/mvcc-store.ts";
import { violated } from "../../../src/kv/platform/invariant.ts";
import type { LocatedKey } from "../../../src/kv/protocol/model/pairs.ts";

/**
 * Adds the assertions that would cost a real server too much: a second lookup for each write, and a walk through all
 * keys, leases and sessions before each checkpoint.
 */
export function addCostlyAssertions(machine: StateMachine): void {
  const { store } = machine;
  const putAt = store.putAt.bind(store);
  const deleteAt = store.deleteAt.bind(store);
  const changeTogether = store.changeTogether.bind(store);
  const checkpoint = store.checkpoint.bind(store);
  store.putAt = (at, value) => {
    assertCurrent(store, at);
    return putAt(at, value);
  };
  store.deleteAt = (at) => {
    assertCurrent(store, at);
    return deleteAt(at);
  };
  store.changeTogether = (changes) => {
    for (const { at } of changes) assertCurrent(store, at);
    changeTogether(changes);
  };
  store.checkpoint = (...args) => {
    assertLeasesMatchKeys(machine);
    assertLockEntriesListed(machine);
    assertSessionsOrdered(machine);
    assertChainsCounted(store);
    return checkpoint(...args);
  };
}

function assertCurrent(store: MvccStore, { key, ref, modRevision }: LocatedKey): void {
  const now = store.locate(key);
  if (now.ref !== ref || now.modRevision !== modRevision)
    violated("a write uses a current lookup of its key", { modRevision, current: now.modRevision });
}

function assertChainsCounted(store: MvccStore): void {
  const { entries, chains } = store["index"];
  const recount = new ChangeChains(entries.arena);
  store["index"].walk(new Uint8Array(0), undefined, 0, (ref) => {
    recount.adopt(entries.chain(ref));
    return true;
  });
  if (recount.sizeBytes !== chains.sizeBytes)
    violated("the memory of earlier versions adds up", {
      counted: chains.sizeBytes,
      found: recount.sizeBytes,
    });
}

function assertLeasesMatchKeys({ store, leases }: StateMachine): void {
  const liveRecords = new Set<number>();
  const index = store["index"];
  index.walk(new Uint8Array(0), undefined, store.revision, (ref) => {
    if (index.exists(ref)) liveRecords.add(index.entries.recordRevision(ref));
    return true;
  });
  if (liveRecords.size !== store.keyCount)
    violated("each existing key has a record of its own", {
      records: liveRecords.size,
      keys: store.keyCount,
    });
  let attached = 0;
  for (const lease of leases.all())
    for (const record of leases.keysOf(lease)) {
      if (!liveRecords.has(record)) violated("every key of a lease exists", { record });
      if (leases.ownerOf(record)?.row !== lease.row)
        violated("every key of a lease has that lease", { record });
      attached += 1;
    }
  const owned = leases.keyCount;
  if (owned !== attached) violated("only the keys of existing leases have a lease", { owned, attached });
}

function assertLockEntriesListed({ store, leases }: StateMachine): void {
  const { lockEntries, entries } = store["index"];
  if (lockEntries.size !== leases.lockEntryCount)
    violated("the index lists every lock entry", { listed: lockEntries.size, leases: leases.lockEntryCount });
  lockEntries.walk(new Uint8Array(0), undefined, false, (ref) => {
    const record = entries.recordRevision(ref);
    if (!leases.isLockEntry(record)) violated("the index lists only lock entries", { record });
    return true;
  });
}

/** A restart rebuilds the order from `lastUsedIndex`, and the order decides which session expires next. */
function assertSessionsOrdered({ sessions }: StateMachine): void {
  const end = sessions["end"];
  let listed = 0;
  for (let node = end.newer; node !== end; node = node.newer) {
    const { lastUsedIndex } = node.session;
    const previous = node.older.session.lastUsedIndex;
    if (lastUsedIndex <= previous)
      violated("sessions are listed in the order of their last use", { lastUsedIndex, previous });
    listed += 1;
  }
  const active = sessions["sessions"].size;
  if (listed !== active) violated("every active session is listed once", { listed, active });
}
