import { test } from "uvu";
import * as assert from "uvu/assert";
import { readKeyImage } from "../../../../src/kv/native/store/index/key-image.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { isRetained } from "../../../support/garbage.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { bytes } from "./store-model.ts";

test("an image that does not match the store is freed before the index is rebuilt", async () => {
  const records = new MemoryRecordStore();
  const store = MvccStore.open(records);
  store.put(bytes("saved"), bytes("1"));
  await store.checkpoint({ logId: 3, appliedIndex: 1, appliedTerm: 1, logTimeMs: 1 }, []);
  store.put(bytes("only in the image"), bytes("2"));
  const file = await new SimulatedDisk({ random: () => 0 }).mount().create("image");
  await store.writeImage(file, async () => {});
  const image = (await readKeyImage(file))!;
  const weakIndex = () => new WeakRef(image.index);
  const loaded = weakIndex();

  const opening = MvccStore.opening(records, { image });

  assert.not(opening.next().done);
  assert.not(await isRetained(loaded));
  let step = opening.next();
  while (!step.done) step = opening.next();
  assert.equal([step.value.keyCount, step.value.imageRevision], [1, 0]);
});

test.run();
