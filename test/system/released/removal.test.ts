// test-budget-s: 30
/** A store that was killed during the removal of its history opens in another release, which finishes that work. */
import { copyFileSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readKeyImage } from "../../../src/kv/native/store/index/key-image.ts";
import { LmdbRecordStore } from "../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../src/kv/native/store/mvcc-store.ts";
import type { DiskFile } from "../../../src/kv/platform/ports.ts";
import {
  age,
  assertContent,
  COMPACTED,
  checkpoint,
  FINAL_RECORDS,
  REVISION,
  step,
  writeUpTo,
} from "../../kv/native/store/removal/aged-store.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { SimulatedDisk } from "../../support/simulated/disk.ts";
import { BASELINE } from "./release.ts";
import { expectedOf, unpackState } from "./states/states.ts";
import { CURRENT_STORE, type StoreModules, storeOf } from "./store-modules.ts";

function newFile(): Promise<DiskFile> {
  return new SimulatedDisk({ random: () => 0 }).mount().create("image");
}

async function imageIn(directory: string): Promise<DiskFile> {
  const file = await newFile();
  await file.write(0, readFileSync(join(directory, "store.keys")));
  return file;
}

/** Finishes the removal in copies of a store file, with and without the key image, and checks the result. */
async function requireFinished(
  reader: StoreModules,
  storeFile: string,
  imageFile: DiskFile,
  hash: number,
): Promise<void> {
  for (const image of [undefined, await reader.readKeyImage(imageFile)]) {
    const path = join(scratchDirectory(), "store.mdb");
    copyFileSync(storeFile, path);
    const copy = await reader.LmdbRecordStore.open(path);
    const continued = reader.MvccStore.open(copy, { purgedMin: 1, image });
    assert.equal([continued.hash, continued.imageRevision], [hash, image ? REVISION : 0]);
    while (await step(continued));
    await copy.close();

    const finished = await LmdbRecordStore.open(path);
    const rebuilt = MvccStore.open(finished);
    assertContent(rebuilt);
    assert.is(rebuilt["checkpoints"].history.records, FINAL_RECORDS);
    await finished.close();
  }
}

test("this version continues after any step of each release, with and without a key image", async () => {
  const directory = await unpackState("removal");
  for (const [version, hashes] of Object.entries(expectedOf<Record<string, number[]>>("removal"))) {
    const image = await imageIn(join(directory, version));
    for (const [at, hash] of hashes.entries())
      await requireFinished(CURRENT_STORE, join(directory, version, `step-${at}.mdb`), image, hash);
  }
});

test(`${BASELINE.version} continues after any step of this version, with and without a key image`, async () => {
  const reader = await storeOf(BASELINE);
  const records = await LmdbRecordStore.open(join(scratchDirectory(), "store.mdb"));
  const store = MvccStore.open(records, { purgedMin: 1 });
  await age(store);
  const image = await newFile();
  await store.writeImage(image, async () => {});
  while (await step(store)) await requireFinished(reader, records.path, image, store.hash);
  await records.close();
});

for (const image of ["kept", "replaced"])
  test(`hash marks are right after a release without them has compacted the store and ${image} the key image`, async () => {
    const directory = join(await unpackState("downgraded"), image);
    const path = join(directory, "store.mdb");
    const file = await imageIn(directory);
    for (const compacted of [4_200, COMPACTED]) {
      const records = await LmdbRecordStore.open(path);
      const store = MvccStore.open(records, { image: await readKeyImage(file) });
      assert.ok(store.imageRevision > 0);
      if (compacted < COMPACTED)
        assert.is(
          store.reclaimer.marks.latestUpTo(compacted)?.revision,
          image === "kept" ? 4_000 : undefined,
        );
      await writeUpTo(store, REVISION);
      store.compact(compacted);
      await checkpoint(store);
      while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
      await records.close();
    }
    const finished = await LmdbRecordStore.open(path);
    assertContent(MvccStore.open(finished));
    await finished.close();
  });

test.run();
