/** Keys that were deleted and forgotten, and snapshots between servers that have forgotten more or less. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { readKeyImage } from "../../../../src/kv/native/store/index/key-image.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { deleteKey, rangeOf } from "../../../support/store-calls.ts";
import { install, open, transfer } from "./snapshot-transfer.ts";
import { bytes } from "./store-model.ts";

class Server {
  readonly records = new MemoryRecordStore();
  store = MvccStore.open(this.records, { purgedMin: 1 });

  checkpoint(): Promise<void> {
    const appliedIndex = this.store.revision;
    return this.store.checkpoint({ logId: 3, appliedIndex, appliedTerm: 2, logTimeMs: 1 }, []);
  }

  /** Everything so far is compacted, and what nobody can see is gone; deleted keys are still known. */
  async clean(): Promise<void> {
    this.store.compact(this.store.revision);
    await this.checkpoint();
    while (this.store.reclaimer.isToBeCleaned) await this.store.reclaimer.clean();
  }

  async purge(known: number): Promise<void> {
    while (this.store.reclaimer.isToBePurged(known)) await this.store.reclaimer.purge(known);
  }

  async getSnapshotOf(other: Server): Promise<void> {
    const snapshot = await open(other.store);
    const incoming = this.store.receiveSnapshot(snapshot.missing);
    await transfer(snapshot, incoming);
    await install(this.store, incoming, snapshot);
  }
}

function fill(servers: readonly Server[], prefix: string, count: number): void {
  for (const { store } of servers)
    for (let at = 0; at < count; at++) store.put(bytes(`${prefix}${at}`), bytes("value"));
}

test("what a server has forgotten stays so when it gets a snapshot of one that has forgotten less", async () => {
  const [quick, slow, old] = [new Server(), new Server(), new Server()];
  fill([quick, slow, old], "key ", 10);
  await old.checkpoint();
  for (const server of [quick, slow]) {
    deleteKey(server.store, bytes("key 1"));
    server.store.put(bytes("last"), bytes("value"));
    await server.clean();
  }
  const disk = new SimulatedDisk({ random: () => 0 }).mount();
  await quick.store.writeImage(await disk.create("image"), async () => {});
  const { revision } = quick.store;
  await quick.purge(revision);
  assert.is(quick.store.keysEver, 10);
  fill([slow], "more ", 10);
  await slow.clean();
  await quick.getSnapshotOf(slow);
  await quick.checkpoint();
  // A copy of a directory from before the deletion would not learn of it.
  const { missing } = await open(quick.store);
  assert.throws(() => old.store.receiveSnapshot(missing), /too old.*replace it/);
  const image = await readKeyImage(await disk.open("image"));
  quick.store = MvccStore.open(quick.records, { image, purgedMin: 1 });
  await quick.purge(revision);
  assert.is(quick.store.get(bytes("key 1")), undefined);
  assert.equal([quick.store.hash, quick.store.keyCount], [slow.store.hash, slow.store.keyCount]);
});

test("the file is not made smaller while records of a snapshot are on their way to it", async () => {
  const [behind, ahead] = [new Server(), new Server()];
  for (const server of [behind, ahead]) {
    for (let at = 0; at < 50; at++) server.store.put(bytes("hot"), bytes(`${at}`));
    await server.clean();
  }
  fill([ahead], "key ", 10);
  await ahead.checkpoint();
  const snapshot = await open(ahead.store);
  const incoming = behind.store.receiveSnapshot(snapshot.missing);
  const arriving = incoming.addRecords(snapshot.recordsFrom(incoming.nextRevision, 1_000, 1 << 20));
  assert.ok(behind.store.reclaimer.isLoose);
  assert.not(await behind.store.reclaimer.shrink(async () => {}));
  await arriving;
  assert.ok(incoming.verifyRecords(snapshot.position));
  await install(behind.store, incoming, snapshot);
  behind.store = MvccStore.open(behind.records);
  assert.equal([behind.store.hash, behind.store.keyCount], [ahead.store.hash, 11]);
});

test("a start from an image shows the past as any other: keys too that were deleted since", async () => {
  const server = new Server();
  fill([server], "key ", 5);
  const disk = new SimulatedDisk({ random: () => 0 }).mount();
  // While the image is written: the first key, which it has already, changes, and then the last one goes.
  let isChanged = false;
  const change = async (): Promise<void> => {
    if (!isChanged) server.store.put(bytes("key 0"), bytes("another"));
    if (!isChanged) deleteKey(server.store, bytes("key 4"));
    isChanged = true;
  };
  await server.store.writeImage(await disk.create("image"), change, 1);
  await server.checkpoint();
  const image = await readKeyImage(await disk.open("image"));
  const restarted = MvccStore.open(server.records, { image });
  assert.is(restarted.imageRevision, 5);
  const all = { start: bytes(""), end: bytes(""), limit: 100, limitBytes: 1 << 20, revision: 6 };
  assert.is(rangeOf(restarted, all).pairs.length, 5);
});

test("purging that a restart has cut short is finished without further writes", async () => {
  const server = new Server();
  fill([server], "key ", 1_500);
  for (let at = 0; at < 1_500; at++) deleteKey(server.store, bytes(`key ${at}`));
  fill([server], "last", 1);
  await server.clean();
  await server.store.reclaimer.purge(server.store.revision);
  server.store = MvccStore.open(server.records, { purgedMin: 1 });
  assert.is(server.store.keysEver, 501);
  await server.purge(server.store.revision);
  assert.is(server.store.keysEver, 1);
});

test.run();
