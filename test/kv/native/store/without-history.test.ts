/** A backup without history: the same store as of its revision, and nothing else. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { withoutHistory } from "../../../../src/kv/native/store/without-history.ts";
import { SnapshotFileReader } from "../../../../src/kv/snapshot-file/reader.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { firstSeed } from "../../../support/seeds.ts";
import { fileOf, snapshotOf } from "../../../support/snapshot-bytes.ts";
import { deleteKey } from "../../../support/store-calls.ts";
import { bytes, contentOf } from "./store-model.ts";

const POSITION = { logId: 3, appliedIndex: 500, appliedTerm: 2, logTimeMs: 5_000 };
const STATE_ITEM = { id: bytes("a client"), state: bytes("what it did last") };

async function latestOf(file: Uint8Array): Promise<{ keys: number; bytes: Uint8Array }> {
  const { keys, pieces } = await withoutHistory(fileOf(file, 1_000));
  const parts: Uint8Array[] = [];
  for await (const piece of pieces) parts.push(Uint8Array.from(piece));
  return { keys, bytes: Buffer.concat(parts) };
}

/** The store that a new cluster begins with. */
async function restored(file: Uint8Array): Promise<{ store: MvccStore; records: MemoryRecordStore }> {
  const records = new MemoryRecordStore();
  const reader = await SnapshotFileReader.open(fileOf(file, 1_000));
  const { missing } = reader.about;
  const incoming = MvccStore.open(records).receiveSnapshot({ ...missing, cleaned: missing.gapsUntil });
  for await (const { stateItems, records: items } of reader.pieces()) {
    incoming.addStateItems(stateItems);
    if (items.length > 0) await incoming.addRecords(items);
  }
  await incoming.switchTo(POSITION, { term: 2, logSequence: 1 }, async () => {});
  return { store: MvccStore.open(records), records };
}

test("whatever was written, deleted and compacted before: each key is there as it was last, with its state items", async () => {
  const seed = firstSeed(20);
  for (let at = seed; at < seed + 20; at++) {
    const random = seededRandom(at);
    const below = (count: number): number => Math.floor(random() * count);
    const store = MvccStore.open(new MemoryRecordStore());
    const steps = 1 + below(100);
    for (let step = 0; step < steps; step++) {
      const key = bytes(`key ${below(12)}`);
      if (below(3) > 0 || deleteKey(store, key) === 0) store.put(key, bytes(`value ${step}`));
      if (below(20) === 0) store.compact(store.revision);
    }
    await store.checkpoint(POSITION, [STATE_ITEM]);
    while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
    const { revision, keyCount } = store;
    const whole = await snapshotOf(store);
    const latest = await latestOf(whole.bytes);
    assert.is(latest.keys, keyCount);
    const { store: after, records } = await restored(latest.bytes);
    assert.equal(contentOf(after, [revision]), contentOf(store, [revision]), `seed ${at}`);
    assert.equal([after.revision, after.hash, after.keyCount], [revision, store.hash, keyCount]);
    // A store with a single change has no history to give up.
    assert.is(Math.max(1, after.oldestRevision), revision);
    assert.equal(
      after.recoveredStateItems.map(({ id }) => Buffer.from(id)),
      [STATE_ITEM.id],
    );
    // A deletion at the very end stays, since it has the last revision.
    assert.ok(records.recordCount - keyCount <= 1);
    assert.not(after.reclaimer.isToBeCleaned);
    // What is left out once more is the same.
    assert.equal((await latestOf(latest.bytes)).bytes, latest.bytes);
  }
});

test.run();
