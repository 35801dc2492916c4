// test-computes
/** When an image of the key index comes to the disk, and what a start makes of it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ImageKeeper, openImage } from "../../../../../src/kv/native/node/background/image-keeper.ts";
import { MvccStore } from "../../../../../src/kv/native/store/mvcc-store.ts";
import { MemoryRecordStore } from "../../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../../support/simulated/clock.ts";
import { SimulatedDisk } from "../../../../support/simulated/disk.ts";
import { deleteKey } from "../../../../support/store-calls.ts";

const CHANGES_MIN = 100;
const RETRY_MS = 600_000;

class Bench {
  readonly clock = new SimulatedClock();
  readonly disk = new SimulatedDisk({
    random: () => 0,
    later: (callback) => void this.clock.after(0.01, callback),
  });
  readonly records = new MemoryRecordStore();
  store = MvccStore.open(this.records);
  freeBytes = Number.POSITIVE_INFINITY;
  readonly memory = { isFull: false };
  keeper = this.newKeeper();

  private newKeeper(): ImageKeeper {
    return new ImageKeeper({
      disk: this.disk.mount(),
      freeBytes: async () => this.freeBytes,
      store: this.store,
      memory: this.memory,
      clock: new ProcessClock(this.clock, 123),
      changesMin: CHANGES_MIN,
    });
  }

  put(count: number): void {
    for (let at = 0; at < count; at++) this.store.put(Buffer.from(`key ${at}`), Buffer.from("value"));
  }

  async pass(ms: number = 1_000): Promise<void> {
    this.keeper.poll();
    await this.clock.advance(ms);
    this.keeper.poll();
    await this.clock.advance(10);
  }

  checkpoint(): Promise<void> {
    return this.store.checkpoint({ logId: 1, appliedIndex: 1, appliedTerm: 1, logTimeMs: 1 }, []);
  }

  async restart(): Promise<void> {
    const image = await this.clock.complete(openImage(this.disk.mount()), 1_000, "the image is read");
    this.store = MvccStore.open(this.records, { image });
    this.keeper = this.newKeeper();
  }

  get names(): string[] {
    return [...this.disk.entries.keys()];
  }
}

test("after enough changes there is an image, as soon as a checkpoint has what is in it", async () => {
  const bench = new Bench();
  bench.put(CHANGES_MIN - 1);
  await bench.pass();
  assert.equal(bench.names, []);
  bench.put(1);
  await bench.pass();
  assert.equal(bench.names, ["store.keys.new"]);
  await bench.checkpoint();
  await bench.pass();
  assert.equal(bench.names, ["store.keys"]);
  bench.put(10);
  await bench.checkpoint();
  const { hash, keyCount } = bench.store;
  await bench.restart();
  assert.is(bench.store.imageRevision, CHANGES_MIN);
  assert.equal([bench.store.hash, bench.store.keyCount], [hash, keyCount]);
  // What has come since is no reason for another one.
  await bench.pass();
  assert.equal(bench.names, ["store.keys"]);
});

test("an image that is damaged, unfinished or of another history is of no use, and a start goes through all records", async () => {
  const bench = new Bench();
  bench.put(CHANGES_MIN);
  await bench.checkpoint();
  await bench.pass();
  await bench.pass();
  assert.equal(bench.names, ["store.keys"]);
  const content = bench.disk.contentOf("store.keys");
  const damaged = Buffer.from(content);
  damaged.writeUInt8(damaged.readUInt8(1_000) ^ 1, 1_000);
  for (const bytes of [damaged, content.subarray(0, content.length - 1), Buffer.alloc(3), Buffer.alloc(0)]) {
    bench.disk.overwrite("store.keys", bytes);
    await bench.restart();
    assert.is(bench.store.imageRevision, 0);
    assert.is(bench.store.keyCount, CHANGES_MIN);
  }
  const other = new Bench();
  other.store.put(Buffer.from("x"), Buffer.from("of another history"));
  other.put(CHANGES_MIN);
  await other.checkpoint();
  other.disk.overwrite("store.keys", content);
  other.disk.overwrite("store.keys.new", content);
  await other.restart();
  assert.is(other.store.imageRevision, 0);
  assert.is(other.store.keyCount, CHANGES_MIN + 1);
  assert.equal(other.names, ["store.keys"]);
});

test("where the disk has no room for an image there is none, and later it is tried again", async () => {
  const bench = new Bench();
  bench.put(CHANGES_MIN);
  await bench.checkpoint();
  bench.freeBytes = 1 << 30;
  await bench.pass();
  assert.equal(bench.names, []);
  bench.freeBytes = Number.POSITIVE_INFINITY;
  bench.disk.failNext("ENOSPC", "write");
  await bench.pass(RETRY_MS);
  assert.equal(bench.names, []);
  await bench.pass(RETRY_MS);
  await bench.pass();
  assert.equal(bench.names, ["store.keys"]);
});

test("where there is no room for a newer image the old one goes, since deleted keys wait for it", async () => {
  const bench = new Bench();
  bench.put(CHANGES_MIN);
  await bench.checkpoint();
  await bench.pass();
  await bench.pass();
  assert.is(bench.keeper.savedRevision, CHANGES_MIN);
  bench.put(CHANGES_MIN);
  await bench.checkpoint();
  bench.freeBytes = 1 << 30;
  await bench.pass();
  assert.equal([bench.names, bench.keeper.savedRevision], [[], Number.POSITIVE_INFINITY]);
});

test("full memory renews an image that keeps deleted keys, and a restart does not bring them or history back", async () => {
  const bench = new Bench();
  const { store } = bench;
  const settle = async () => {
    await bench.checkpoint();
    await bench.pass();
    await bench.pass();
  };
  for (let round = 0; round < 3; round++) bench.put(20_000);
  await settle();
  for (let at = 0; at < 2_000; at++) deleteKey(store, Buffer.from(`key ${at}`));
  bench.put(1);
  store.compact(store.revision);
  await settle();
  assert.is(bench.keeper.savedRevision, 60_000);
  bench.memory.isFull = true;
  await settle();
  assert.is(bench.keeper.savedRevision, store.revision);

  const full = store.indexBytes;
  while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
  await store.reclaimer.purge(store.revision);
  await bench.restart();
  assert.is(bench.store.imageRevision, store.revision);
  assert.is(bench.store.keysEver, 19_000);
  assert.ok(bench.store.indexBytes < full - 200_000, `${bench.store.indexBytes} of ${full}`);
});

test("an outdated image that cannot be removed still holds back the purging of deleted keys", async () => {
  const bench = new Bench();
  bench.put(CHANGES_MIN);
  await bench.checkpoint();
  await bench.pass();
  await bench.pass();
  bench.put(CHANGES_MIN);
  await bench.checkpoint();
  bench.freeBytes = 0;
  bench.disk.failNext("EIO", "remove");
  await bench.pass();
  assert.equal([bench.names, bench.keeper.savedRevision], [["store.keys"], CHANGES_MIN]);
});

for (const [changes, name, behaviour] of [
  [10, "store.keys.new", "pauses between its steps while few keys change"],
  [2_500, "store.keys", "does not pause when the changes outrun it"],
] as const) {
  test(`an image ${behaviour}`, async () => {
    const bench = new Bench();
    await bench.pass();
    bench.put(20_000);
    bench.keeper.poll();
    await bench.clock.advance(1);
    bench.put(changes);
    await bench.checkpoint();
    // Ten steps with pauses take 50 ms.
    await bench.pass(20);
    assert.equal(bench.names, [name]);
  });
}

test.run();
