/** Runs with `full-meta-page.c` preloaded. It reads throughout failing writes, and prints their error codes. */
import { constants } from "node:os";
import { setImmediate } from "node:timers/promises";
import * as assert from "uvu/assert";
import { CheckpointError } from "../../../../../src/kv/native/store/format/errors.ts";
import { LmdbRecordStore } from "../../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { failureOfClass } from "../../../../support/failure.ts";

const item = Buffer.alloc(100_000, 7);
const records = await LmdbRecordStore.open(process.argv[2]!);
let stored = 0;

function checkReads(): void {
  assert.ok(item.equals(records.record(stored)!));
  assert.ok(item.equals(records.view(stored)!));
  const revisions: number[] = [];
  records.scan(stored, stored + 1, (revision) => revisions.push(revision) > 0);
  assert.equal(revisions, [stored]);
  assert.is(records.meta(), undefined);
  assert.is(records.isLoose, false);
}

async function failWrite(): Promise<void> {
  const error = await failureOfClass(CheckpointError, records.stage([{ revision: stored + 1, item }]));
  console.log(error.code);
}

await records.stage([{ revision: ++stored, item }]);
for (const errno of [constants.errno.ENOSPC, constants.errno.EDQUOT]) {
  process.env["META_ERRNO"] = String(errno);
  const failed = Promise.all([failWrite(), failWrite()]);
  while ((await Promise.race([failed, setImmediate()])) === undefined) checkReads();
  checkReads();
  delete process.env["META_ERRNO"];
  await records.stage([{ revision: ++stored, item }]);
  checkReads();
}
process.env["META_ERRNO"] = String(constants.errno.EIO);
await failWrite();
await records.close();
