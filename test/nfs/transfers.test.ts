/** Large READs and WRITEs, whose memory the server frees or reuses if the file system keeps none of it. */
import { promises } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { StableHow } from "../../src/nfs/gen/nfs.ts";
import { blockingFs, type FileSystem, fromPromises } from "../../src/nfs/index.ts";
import { bufferForRead } from "../../src/nfs/transfer-buffers.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { type NfsCaller, resok, withNfs } from "./support.ts";

const MIB = 1 << 20;
const BLOCKS = [MIB, 70_000, MIB, 100, 300_001, MIB].map((bytes, index) =>
  Buffer.alloc(bytes, `block ${index}`),
);

/** Writes the blocks at once, and reads them at once, twice. */
async function transfer(nfs: NfsCaller): Promise<void> {
  const file = await nfs.file(await nfs.root(), "large");
  const ranges = BLOCKS.map((data, index) => ({ file, offset: BigInt(index * MIB), count: data.length }));
  await Promise.all(
    ranges.map((range, index) =>
      resok(nfs.write({ ...range, stable: StableHow.UNSTABLE, data: BLOCKS[index]! })),
    ),
  );
  for (let round = 0; round < 2; round++) {
    const results = await Promise.all(ranges.map((range) => resok(nfs.read(range))));
    for (const [index, { data }] of results.entries())
      assert.ok(BLOCKS[index]!.equals(data), `block ${index}`);
  }
}

for (const [name, fs] of Object.entries({ "fs.promises": promises, blockingFs }))
  test(`with ${name}, concurrent transfers stay intact, and the next READ reuses the memory of the last`, async () => {
    await withNfs(await fromPromises(fs, scratchDirectory()), {}, async (as) => {
      const nfs = as(0);
      await transfer(nfs);
      bufferForRead(70_000);
      await resok(nfs.read({ file: await nfs.at("large"), offset: 0n, count: MIB }));
    });
    const next = bufferForRead(70_000);
    assert.is(next.buffer.byteLength, MIB);
    assert.ok(next.equals(BLOCKS[0]!.subarray(0, 70_000)));
  });

test("a file system with a program's own code may keep the data that it reads and writes", async () => {
  const files: FileSystem = await fromPromises(promises, scratchDirectory());
  const kept: Uint8Array[] = [];
  const { read } = files;
  const { write } = files.writer!;
  files.read = async (...args) => {
    const data = await read.apply(files, args);
    kept.push(data);
    return data;
  };
  files.writer!.write = (...args) => {
    kept.push(args[2]);
    return write.apply(files.writer, args);
  };
  await withNfs(files, {}, (as) => transfer(as(0)));
  const intact = kept.filter((data) => BLOCKS.some((block) => block.equals(data)));
  assert.is(intact.length, 3 * BLOCKS.length);
});

test.run();
