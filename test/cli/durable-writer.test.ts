import type { FileHandle } from "node:fs/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { DurableWriter } from "../../src/cli/durable-writer.ts";
import { EARLY_SYNC_BYTES } from "../../src/cli/policy.ts";
import { failureOf } from "../support/failure.ts";
import { turns } from "../support/until.ts";

const LARGE = new Uint8Array(EARLY_SYNC_BYTES);

/** A writer whose syncs end when the test settles them. */
function writerWithSyncs() {
  const syncs: { resolve: () => void; reject: (error: Error) => void }[] = [];
  const file = {
    isClosed: false,
    write: async (_bytes: Uint8Array, _offset: number, length: number) => ({ bytesWritten: length }),
    close: async () => {
      file.isClosed = true;
    },
  };
  const sync = () => new Promise<void>((resolve, reject) => syncs.push({ resolve, reject }));
  return { writer: new DurableWriter(file as unknown as FileHandle, sync), syncs, file };
}

test("a large file has one background sync at a time, and a last sync after all writes", async () => {
  const { writer, syncs } = writerWithSyncs();
  await writer.write(LARGE.subarray(1));
  assert.is(syncs.length, 0);
  for (let count = 0; count < 3; count++) await writer.write(LARGE);
  let isFinished = false;
  const finishing = writer.finish().then(() => {
    isFinished = true;
  });
  await turns();
  assert.is(syncs.length, 1);
  syncs[0]!.resolve();
  await turns();
  assert.equal([syncs.length, isFinished], [2, false]);
  syncs[1]!.resolve();
  await finishing;
});

test("a failed background sync fails the file, even if later syncs would succeed", async () => {
  const { writer, syncs, file } = writerWithSyncs();
  await writer.write(LARGE);
  const lost = new Error("EIO");
  syncs[0]!.reject(lost);
  await turns();
  await writer.write(LARGE);
  assert.is(await failureOf(writer.finish()), lost);
  await writer.close();
  assert.ok(file.isClosed);
});

test("the file stays open until its background sync has ended", async () => {
  const { writer, syncs, file } = writerWithSyncs();
  await writer.write(LARGE);
  const closing = writer.close();
  await turns();
  assert.not(file.isClosed);
  syncs[0]!.resolve();
  await closing;
  assert.ok(file.isClosed);
});

test.run();
