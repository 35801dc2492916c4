import fs from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { stepByStep } from "../../../../src/base/steps.ts";
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

test("a store is checked and read in many steps, between which probes are answered", async () => {
  const path = join(scratchDirectory(), "store.mdb");
  const written = await LmdbRecordStore.open(path);
  const store = MvccStore.open(written);
  for (let at = 0; at < 2_000; at++) store.put(Buffer.from(`key ${at}`), Buffer.alloc(5_000));
  await store.checkpoint({ logId: 1, appliedIndex: 1, appliedTerm: 1, logTimeMs: 1 }, []);
  await written.close();

  // Waiting for the disk takes turns too, so only those count that follow a read on this thread.
  const { readSync } = fs;
  let [reads, most] = [0, 0];
  Object.assign(fs, {
    readSync(...args: Parameters<typeof readSync>) {
      if (++reads === 1) setImmediate(() => (reads = 0));
      most = Math.max(most, reads);
      return readSync(...args);
    },
  });
  syncBuiltinESMExports();
  const records = await LmdbRecordStore.open(path).finally(() => {
    Object.assign(fs, { readSync });
    syncBuiltinESMExports();
  });
  assert.ok(most > 0 && most < 500, `${most} reads in one turn`);

  let pauses = 0;
  const opened = await stepByStep(MvccStore.opening(records), async () => void pauses++);
  await records.close();
  assert.is(opened.hash, store.hash);
  assert.ok(pauses > 30, `${pauses} pauses`);
});

test.run();
