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
  FINAL_RECORDS,
  REVISION,
  step,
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

for (const version of ["1.2.0", "1.1.0"])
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

test.run();
