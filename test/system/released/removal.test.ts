// test-budget-s: 30
/** A store that was killed during the removal of its history opens in another release, which finishes that work. */
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readKeyImage } from "../../../src/kv/native/store/index/key-image.ts";
import { LmdbRecordStore } from "../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../src/kv/native/store/mvcc-store.ts";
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
import { Release } from "./release.ts";

const CURRENT = { readKeyImage, LmdbRecordStore, MvccStore };

/** A real server cannot be killed after a chosen commit, so this test uses a release's own modules. */
async function storeOf(version: string): Promise<typeof CURRENT> {
  if (version === "this version") return CURRENT;
  const folder = join(await new Release(version).package(), "dist", "kv", "native", "store");
  const files = ["index/key-image.js", "lmdb/lmdb-record-store.js", "mvcc-store.js"];
  const modules = await Promise.all(files.map((file) => import(pathToFileURL(join(folder, file)).href)));
  return Object.assign({}, ...modules);
}

for (const version of ["1.3.0", "1.2.0", "1.1.0"])
  for (const [from, to] of [
    ["this version", version],
    [version, "this version"],
  ] as const)
    test(`${to} continues after any step of ${from}, with and without a key image`, async () => {
      const writer = await storeOf(from);
      const reader = await storeOf(to);
      const records = await writer.LmdbRecordStore.open(join(scratchDirectory(), "store.mdb"));
      const store = writer.MvccStore.open(records, { purgedMin: 1 });
      await age(store);
      const file = await new SimulatedDisk({ random: () => 0 }).mount().create("image");
      await store.writeImage(file, async () => {});
      while (await step(store))
        for (const image of [undefined, await reader.readKeyImage(file)]) {
          const path = join(scratchDirectory(), "store.mdb");
          copyFileSync(records.path, path);
          const copy = await reader.LmdbRecordStore.open(path);
          const continued = reader.MvccStore.open(copy, { purgedMin: 1, image });
          assert.equal([continued.hash, continued.imageRevision], [store.hash, image ? REVISION : 0]);
          while (await step(continued));
          await copy.close();

          const finished = await LmdbRecordStore.open(path);
          const rebuilt = MvccStore.open(finished);
          assertContent(rebuilt);
          assert.is(rebuilt["checkpoints"].history.records, FINAL_RECORDS);
          await finished.close();
        }
      await records.close();
    });

for (const savesImage of [false, true])
  test(`hash marks stay right through a downgrade to 1.3.0 that ${savesImage ? "replaces" : "keeps"} the key image`, async () => {
    const path = join(scratchDirectory(), "store.mdb");
    const disk = new SimulatedDisk({ random: () => 0 }).mount();
    let file = await disk.create("none");
    const runs = [
      { version: "this version", revision: 5_000, compacted: 1_200, saves: true },
      { version: "1.3.0", revision: 6_000, compacted: 2_700, saves: savesImage },
      { version: "this version", revision: REVISION, compacted: 4_200, saves: false },
      { version: "this version", revision: REVISION, compacted: COMPACTED, saves: false },
    ];
    for (const [at, { version, revision, compacted, saves }] of runs.entries()) {
      const build = await storeOf(version);
      const records = await build.LmdbRecordStore.open(path);
      const store = build.MvccStore.open(records, { image: await build.readKeyImage(file) });
      assert.is(store.imageRevision > 0, at > 0);
      if (at === 2)
        assert.is(store.reclaimer.marks.latestUpTo(compacted)?.revision, savesImage ? undefined : 4_000);
      await writeUpTo(store, revision);
      store.compact(compacted);
      await checkpoint(store);
      while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
      if (saves) file = await disk.create(`image ${at}`);
      if (saves) await store.writeImage(file, async () => {});
      await records.close();
    }
    const finished = await LmdbRecordStore.open(path);
    assertContent(MvccStore.open(finished));
    await finished.close();
  });

test.run();
