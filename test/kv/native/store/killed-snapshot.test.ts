// test-computes
// test-limit-ms: 300000
/** A crash at any point of a snapshot leaves the old store or the new one (checklist 9). */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { loaderFlags } from "../../../support/loader-flags.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { otherSnapshot } from "./killed-receiver.ts";
import { FIRST_RECORDS, fill, position, SECOND_RECORDS, STATE_ITEMS } from "./killed-writer.ts";
import { install, ORIGIN, transfer } from "./snapshot-transfer.ts";
import { contentOf, text } from "./store-model.ts";

const RECEIVER = new URL("killed-receiver.ts", import.meta.url);

function check(store: MvccStore, checkpoint: 1 | 2): void {
  const expected = MvccStore.open(new MemoryRecordStore());
  fill(expected, checkpoint === 1 ? FIRST_RECORDS : FIRST_RECORDS + SECOND_RECORDS);
  assert.equal(store.recovered, position(checkpoint));
  assert.equal(store.recoveredOrigin, checkpoint === 1 ? null : ORIGIN);
  assert.equal([store.revision, store.hash], [expected.revision, expected.hash]);
  assert.equal(contentOf(store, [0, 1000]), contentOf(expected, [0, 1000]));
  assert.is(store.recoveredStateItems.length, STATE_ITEMS);
  for (const { state } of store.recoveredStateItems) assert.is(text(state), `checkpoint ${checkpoint}`);
}

async function open(path: string, use: (store: MvccStore) => void | Promise<void>): Promise<void> {
  const records = await LmdbRecordStore.open(path);
  try {
    await use(MvccStore.open(records));
  } finally {
    await records.close();
  }
}

/**
 * Lets a process be killed at `point`, opens what it left, and goes on with it.
 * @param leftovers  at least so many records of the snapshot are there by then, and count for nothing
 */
async function killAt(point: string, checkpoint: 1 | 2, leftovers: number): Promise<void> {
  const directory = await mkdtemp(join(tmpdir(), "sundial-killed-"));
  const path = join(directory, "store.mdb");
  try {
    const args = [...loaderFlags(RECEIVER), fileURLToPath(RECEIVER), path, point];
    const child = spawn(process.execPath, args, { stdio: "inherit" });
    const [code, signal] = await once(child, "exit");
    assert.equal([code, signal], point === "none" ? [0, null] : [null, "SIGKILL"]);
    await open(path, (store) => check(store, checkpoint));
    await open(path, async (store) => {
      check(store, checkpoint);
      if (checkpoint === 2) return;
      const outgoing = await otherSnapshot();
      const incoming = store.receiveSnapshot();
      while (incoming.takeLeftovers(outgoing.position.revision));
      const found = incoming.nextRevision - 1 - FIRST_RECORDS;
      assert.ok(found >= leftovers, `${found} records are there already`);
      await transfer(outgoing, incoming);
      await install(store, incoming, outgoing);
    });
    await open(path, (store) => check(store, 2));
  } finally {
    await rm(directory, { recursive: true });
  }
}

test("a process that was not killed leaves the snapshot", () => killAt("none", 2, 0));

test("killed with the first records in its hands, it leaves the store as it was", () =>
  killAt(`stage:${FIRST_RECORDS + 1}`, 1, 0));

test("killed when half of the records are in the file, it leaves the store as it was, and the half is of use", () =>
  killAt(`stage:${FIRST_RECORDS + 4500}`, 1, 4000));

test("killed when all records and half of the state items are in the file, it leaves the store as it was", () =>
  killAt("item:1500", 1, SECOND_RECORDS));

test("killed after the transaction that counts, it leaves the snapshot, state items included", () =>
  killAt("apply", 2, 0));

test.run();
