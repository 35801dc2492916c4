/**
 * A server that has forgotten a state item applies a retried write twice, and then differs from the others for good. So
 * a checkpoint notes the sum of all its state items' checksums, and a store without all of them does not open.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { StateItemChange } from "../../../../src/kv/native/store/checkpoint-writer.ts";
import { StoreDamagedError } from "../../../../src/kv/native/store/format/errors.ts";
import type { RecordStore } from "../../../../src/kv/native/store/format/record-store.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { bytes } from "./store-model.ts";

const POSITION = { logId: 3, appliedIndex: 1, appliedTerm: 1, logTimeMs: 1 };

function stateItem(id: string, state: string | null): StateItemChange {
  return { id: bytes(id), state: state === null ? null : bytes(state) };
}

async function storeAfter(...checkpoints: (readonly StateItemChange[])[]): Promise<MemoryRecordStore> {
  const records = new MemoryRecordStore();
  const store = MvccStore.open(records);
  for (const changes of checkpoints) await store.checkpoint(POSITION, changes);
  return records;
}

/** The same store with other state items, or without its meta item. */
function butWith(
  records: RecordStore,
  changes: Partial<Pick<RecordStore, "stateItems" | "meta">>,
): RecordStore {
  return {
    path: records.path,
    meta: () => records.meta(),
    record: (revision) => records.record(revision),
    view: (revision) => records.view(revision),
    scan: (first, last, visit) => records.scan(first, last, visit),
    stateItems: () => records.stateItems(),
    checkpoint: () => records.checkpoint(),
    commit: (writes) => records.commit(writes),
    stage: (items) => records.stage(items),
    unstage: (revision) => records.unstage(revision),
    reusableBytes: records.reusableBytes,
    isLoose: records.isLoose,
    beginCopy: () => records.beginCopy(),
    close: () => records.close(),
    ...changes,
  };
}

function requireDamaged(records: RecordStore): void {
  assert.throws(
    () => MvccStore.open(records),
    (error: unknown) =>
      error instanceof StoreDamagedError && error.problem === "the sessions do not match the checkpoint",
  );
}

test("state items that were made, changed and removed over many checkpoints are all there", async () => {
  const records = await storeAfter(
    [stateItem("a", "1"), stateItem("b", "1"), stateItem("c", "1")],
    [stateItem("a", "2"), stateItem("b", null)],
    [],
    [stateItem("b", "3"), stateItem("c", null), stateItem("d", null)],
  );
  const store = MvccStore.open(records);
  assert.is(store.recoveredStateItems.length, 2);
  await store.checkpoint(POSITION, [stateItem("a", null), stateItem("e", "1")]);
  assert.is(MvccStore.open(records).recoveredStateItems.length, 2);
});

test("a state item that is missing, one too many, and all of them missing are found", async () => {
  const records = await storeAfter([stateItem("a", "1"), stateItem("b", "1")]);
  const stateItems = [...records.stateItems()];
  requireDamaged(butWith(records, { stateItems: () => new Map(stateItems.slice(1)) }));
  requireDamaged(butWith(records, { stateItems: () => new Map() }));
  const more = await storeAfter([stateItem("a", "1"), stateItem("b", "1"), stateItem("c", "1")]);
  requireDamaged(butWith(records, { stateItems: () => more.stateItems() }));
});

test("a state item as it was before is found", async () => {
  const before = await storeAfter([stateItem("a", "1")]);
  const after = await storeAfter([stateItem("a", "1")], [stateItem("a", "2")]);
  requireDamaged(butWith(after, { stateItems: () => before.stateItems() }));
});

test("state items without the mark of a checkpoint are found: the store is not taken for a new one", async () => {
  const records = await storeAfter([stateItem("a", "1")]);
  requireDamaged(butWith(records, { meta: () => undefined }));
});

test.run();
