/** Records the store files of `removal.test.ts`. */
import { copyFileSync, mkdirSync } from "node:fs";
import { join } from "node:path";
import { RealDisk } from "../../../../../src/kv/native/process/real-disk.ts";
import type { MvccStore } from "../../../../../src/kv/native/store/mvcc-store.ts";
import { age, checkpoint, step, writeUpTo } from "../../../../kv/native/store/removal/aged-store.ts";
import { scratchDirectory } from "../../../../support/scratch-directory.ts";
import { Release } from "../../release.ts";
import { storeOf } from "../../store-modules.ts";
import { keepExpected, keepState } from "./servers.ts";

async function saveImage(store: MvccStore, directory: string): Promise<void> {
  const disk = await RealDisk.open(directory);
  const file = await disk.create("store.keys");
  await store.writeImage(file, async () => {});
  await file.close();
  await disk.close();
}

/** Copies each release's store after every commit of a removal of history. */
export async function recordRemoval(): Promise<void> {
  const directory = scratchDirectory();
  const hashes: Record<string, number[]> = {};
  for (const version of ["1.1.0", "1.2.0", "1.3.0", "1.4.0"]) {
    const { LmdbRecordStore, MvccStore } = await storeOf(new Release(version));
    const records = await LmdbRecordStore.open(join(scratchDirectory(), "store.mdb"));
    const store = MvccStore.open(records, { purgedMin: 1 });
    await age(store);
    await saveImage(store, join(directory, version));
    hashes[version] = [];
    while (await step(store)) {
      copyFileSync(records.path, join(directory, version, `step-${hashes[version].length}.mdb`));
      hashes[version].push(store.hash);
    }
    await records.close();
  }
  await keepState("removal", directory);
  keepExpected("removal", hashes);
}

/** Records two stores of 1.4.0 that 1.3.0, which has no hash marks, has compacted further. */
export async function recordDowngraded(): Promise<void> {
  const directory = scratchDirectory();
  for (const image of ["kept", "replaced"]) {
    const folder = join(directory, image);
    mkdirSync(folder);
    const disk = await RealDisk.open(folder);
    for (const { version, revision, compacted } of [
      { version: "1.4.0", revision: 5_000, compacted: 1_200 },
      { version: "1.3.0", revision: 6_000, compacted: 2_700 },
    ]) {
      const { LmdbRecordStore, MvccStore, readKeyImage } = await storeOf(new Release(version));
      const isFirst = version === "1.4.0";
      const file = isFirst ? undefined : await disk.open("store.keys");
      const records = await LmdbRecordStore.open(join(folder, "store.mdb"));
      const store = MvccStore.open(records, { image: file && (await readKeyImage(file)) });
      await file?.close();
      await writeUpTo(store, revision);
      store.compact(compacted);
      await checkpoint(store);
      while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
      if (!isFirst && image === "replaced") await disk.remove("store.keys");
      if (isFirst || image === "replaced") await saveImage(store, folder);
      await records.close();
    }
    await disk.close();
  }
  await keepState("downgraded", directory);
}
