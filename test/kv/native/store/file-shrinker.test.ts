import { test } from "uvu";
import * as assert from "uvu/assert";
import { CheckpointError } from "../../../../src/kv/native/store/format/errors.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { failureOf } from "../../../support/failure.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";

test("a copy that fills the disk is reported as such, even if it cannot be removed", async () => {
  const records = new MemoryRecordStore();
  const store = MvccStore.open(records);
  store.put(Buffer.from("key"), Buffer.from("value"));
  await store.checkpoint({ logId: 1, appliedIndex: 1, appliedTerm: 1, logTimeMs: 1 }, []);
  const full = new CheckpointError("ENOSPC", "full");
  const steps: string[] = [];
  const failing = (step: string, error: Error) => (): Promise<void> => {
    steps.push(step);
    return Promise.reject(error);
  };
  records.beginCopy = async () => ({
    add: failing("add", full),
    replace: failing("replace", full),
    drop: failing("drop", new Error("the copy cannot be removed")),
  });
  assert.is(await failureOf(store.reclaimer.shrink(async () => {})), full);
  assert.equal(steps, ["add", "drop"]);
});

test.run();
