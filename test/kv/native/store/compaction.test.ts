// test-computes
/** History that was compacted: what can still be read is what it was, and the rest gives its room back. */

import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CheckpointError } from "../../../../src/kv/native/store/format/errors.ts";
import { readKeyImage } from "../../../../src/kv/native/store/index/key-image.ts";
import { LmdbRecordStore } from "../../../../src/kv/native/store/lmdb/lmdb-record-store.ts";
import { MvccStore } from "../../../../src/kv/native/store/mvcc-store.ts";
import { LEAP_MIN } from "../../../../src/kv/record-format/leap.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { seededRandom } from "../../../support/seeded-random.ts";
import { drawn, firstSeed } from "../../../support/seeds.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { deleteKey } from "../../../support/store-calls.ts";
import { install, ORIGIN, open, transfer } from "./snapshot-transfer.ts";
import { bytes, type Change, contentOf, StoreModel } from "./store-model.ts";

const SEEDS = drawn(30);
const STEPS = 120;

function position(appliedIndex: number) {
  return { logId: 3, appliedIndex, appliedTerm: 2, logTimeMs: appliedIndex * 10 };
}

async function cleaned(store: MvccStore): Promise<void> {
  while (store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
}

/** Everything that can be read is what the model has. */
function requireModel(store: MvccStore, model: StoreModel): void {
  const oldest = Math.max(1, store.oldestRevision);
  const all = Array.from({ length: store.revision + 1 - oldest }, (_, at) => oldest + at);
  assert.equal(
    all.map((revision) => store.changes.lastUpTo(revision)),
    all.map((revision) => model.lastUpTo(revision)),
  );
  const revisions = all.filter((revision) => model.lastUpTo(revision) === revision);
  assert.equal(
    contentOf(store, revisions),
    revisions.map((revision) => model.at(revision)),
  );
  const pairs = store.revision === 0 ? [] : model.at(store.revision);
  assert.is(store.keyCount, pairs.length);
  if (store.revision === model.revision) assert.is(store.liveBytes, model.liveBytes);
}

/** A server whose process may end at any moment, and which gets snapshots of others. */
class Server {
  readonly records = new MemoryRecordStore();
  store = MvccStore.open(this.records.mount(), { purgedMin: 1 });
  private readonly disk = new SimulatedDisk({ random: () => 0 }).mount();
  private image = "";
  /** All changes up to here are in the image, if there is one. */
  imageRevision = Number.POSITIVE_INFINITY;
  private images = 0;

  apply(model: StoreModel, compactions: ReadonlyMap<number, number>): void {
    if (this.store.revision === model.revision) return;
    model.applyNext(this.store);
    const compacted = compactions.get(this.store.revision);
    if (compacted !== undefined) this.store.compact(compacted);
  }

  checkpoint(): Promise<void> {
    return this.store.checkpoint(position(this.store.revision), []);
  }

  /** Writes an image of the index, two keys at a time; `meanwhile` happens between them. */
  async writeImage(meanwhile: () => void): Promise<void> {
    this.image = `${++this.images}`;
    this.imageRevision = this.store.revision;
    await this.store.writeImage(await this.disk.create(this.image), async () => meanwhile(), 2);
  }

  /** Returns whether the index came from an image. */
  async restart(): Promise<boolean> {
    this.records.crash();
    const image = this.image === "" ? undefined : await readKeyImage(await this.disk.open(this.image));
    this.store = MvccStore.open(this.records.mount(), { image, purgedMin: 1 });
    return this.store.imageRevision > 0;
  }

  async getSnapshotOf(other: Server): Promise<void> {
    const snapshot = await open(other.store);
    if (snapshot.position.revision <= this.store.revision) return;
    const incoming = this.store.receiveSnapshot(snapshot.missing);
    await transfer(snapshot, incoming, { records: 7 });
    await install(this.store, incoming, snapshot);
  }
}

/** Of what was replaced or deleted nothing is left that nobody needs. */
function requireClean({ store, records }: Server, { changes, revision }: StoreModel, known: number): void {
  const kept = new Map<string, number>();
  changes.slice(0, store.oldestRevision).forEach(({ key }, at) => {
    kept.set(key, at + 1);
  });
  const purged = [...kept.values()].filter(
    (change) => change <= known && change < revision && changes[change - 1]!.value === null,
  );
  const most = kept.size + revision - store.oldestRevision;
  // Those that are deleted behind the last one that was looked for wait for the next time.
  const { recordCount } = records;
  assert.ok(
    recordCount <= most && recordCount >= most - purged.length,
    `${recordCount} of ${most}, ${purged}`,
  );
}

/** Changes of two to five keys. */
function transaction(model: StoreModel, below: (count: number) => number, value: string): Change[] {
  const living = new Set(model.at(0).map(({ key }) => key));
  const first = below(8);
  return Array.from({ length: 2 + below(4) }, (_, at) => {
    const key = `key ${(first + at) % 8}`;
    return { key, value: below(3) === 0 && living.has(key) ? null : value };
  });
}

/** How often what has come. */
interface Seen {
  /** An index was made from an image. */
  images: number;
  /** Deleted keys were forgotten. */
  purged: number;
}

async function play(seed: number, seen: Seen): Promise<void> {
  const random = seededRandom(seed);
  const below = (count: number): number => Math.floor(random() * count);
  const model = new StoreModel();
  // After which change history was compacted, and to where.
  const compactions = new Map<number, number>();
  const whole = new MvccStoreWithoutCompaction();
  const servers = [new Server(), new Server(), new Server()];
  /** All have it in a checkpoint. */
  const known = ({ imageRevision }: Server): number =>
    Math.min(imageRevision, ...servers.map((one) => one.store.savedRevision));
  for (let step = 0; step < STEPS; step++) {
    const server = servers[below(3)]!;
    const { store } = server;
    const dice = below(20);
    if (dice < 6) {
      const key = `key ${below(8)}`;
      if (below(3) === 0) model.transact(transaction(model, below, `value ${step}`));
      else if (below(4) > 0 || !model.delete(key)) model.put(key, `value ${step}`);
      whole.follow(model);
      if (below(8) === 0) compactions.set(model.revision, 1 + below(model.revision));
    } else if (dice < 12) for (let i = below(9); i >= 0; i--) server.apply(model, compactions);
    else if (dice < 15) await server.checkpoint();
    else if (dice < 17 && store.reclaimer.isToBeCleaned) await store.reclaimer.clean();
    else if (dice < 17 && store.reclaimer.isToBePurged(known(server)))
      await store.reclaimer.purge(known(server));
    else if (dice === 17) seen.images += (await server.restart()) ? 1 : 0;
    else if (dice === 18 && below(2) === 0)
      await server.writeImage(() => {
        if (below(3) === 0) server.apply(model, compactions);
      });
    else if (dice === 18) {
      const other = servers[below(3)]!;
      if (other !== server && other.records.meta() !== undefined) await server.getSnapshotOf(other);
    } else if (store.reclaimer.isToBeCleaned) {
      // The process ends before anybody knows what became of it.
      void store.reclaimer.clean();
      await server.restart();
    }
    requireModel(server.store, model);
    assert.is(server.store.hash, whole.hashAt(server.store.revision));
  }
  for (const server of servers) {
    while (server.store.revision < model.revision) server.apply(model, compactions);
    await server.checkpoint();
    await cleaned(server.store);
    requireModel(server.store, model);
    const { store } = server;
    const { recordCount } = server.records;
    while (store.reclaimer.isToBePurged(known(server))) await store.reclaimer.purge(known(server));
    seen.purged += recordCount - server.records.recordCount;
    requireModel(store, model);
    requireClean(server, model, known(server));
    await server.restart();
    requireModel(server.store, model);
    assert.is(server.store.liveBytes + server.store.historyBytes, server.records.recordBytes);
  }
}

/** To compare hashes with: the hash goes over all that ever was. */
class MvccStoreWithoutCompaction {
  private readonly store = MvccStore.open(new MemoryRecordStore());
  private readonly hashes = [this.store.hash];

  follow(model: StoreModel): void {
    while (this.store.revision < model.revision) {
      model.applyNext(this.store);
      this.hashes[this.store.revision] = this.store.hash;
    }
  }

  hashAt(revision: number): number {
    return this.hashes[revision]!;
  }
}

test("whatever three servers compact, clean, lose in a crash and get from each other: what can be read is right", async () => {
  const first = firstSeed(SEEDS);
  const seen: Seen = { images: 0, purged: 0 };
  for (let seed = first; seed < first + SEEDS; seed++)
    await play(seed, seen).catch((error: Error) => {
      throw new Error(`seed ${seed}: ${error.stack}`);
    });
  assert.ok(seen.images > SEEDS / 2 && seen.purged > 0, JSON.stringify(seen));
});

async function storeWith(changes: number): Promise<Server> {
  const server = new Server();
  for (let at = 1; at <= changes; at++) server.store.put(bytes(`key ${at % 10}`), bytes(`value ${at}`));
  await server.checkpoint();
  return server;
}

test("a key that changes for ever takes no more room on the disk and in memory", async () => {
  const server = await storeWith(20);
  const { store, records } = server;
  let bytesBefore = 0;
  for (let round = 0; round < 5; round++) {
    for (let at = 0; at < 5_000; at++) store.put(bytes("hot"), bytes(`${round} ${at}`));
    store.compact(store.revision);
    await server.checkpoint();
    await cleaned(store);
    assert.is(records.recordCount, 11);
    assert.is(store.liveBytes + store.historyBytes, records.recordBytes);
    if (round > 0) assert.is(store.indexBytes, bytesBefore);
    bytesBefore = store.indexBytes;
  }
});

test("history is compacted as a checkpoint knows it, and stays so after a restart", async () => {
  const server = await storeWith(50);
  server.store.compact(30);
  await server.restart();
  assert.is(server.store.oldestRevision, 0);
  server.store.compact(30);
  await server.checkpoint();
  await server.restart();
  assert.is(server.store.oldestRevision, 30);
  assert.ok(server.store.reclaimer.isToBeCleaned);
});

test("a record that was to be kept and is missing is noticed at the next start", async () => {
  const server = await storeWith(50);
  server.store.compact(40);
  await server.checkpoint();
  await cleaned(server.store);
  assert.is(server.records.record(5), undefined);
  server.records.overwriteRecord(35, undefined);
  assert.throws(() => MvccStore.open(server.records), /records that compaction should have kept are missing/);
});

test("where cleaning finds no room nothing has changed, and it can be done later", async () => {
  const server = await storeWith(50);
  const { store, records } = server;
  store.compact(40);
  await server.checkpoint();
  records.failNextCommit(new CheckpointError("ENOSPC", "no space left on device"));
  await failureOfClass(CheckpointError, store.reclaimer.clean());
  assert.is(records.recordCount, 50);
  await cleaned(store);
  assert.is(records.recordCount, 20);
});

function put(store: MvccStore, from: number, to: number, prefix: string = "key"): void {
  for (let at = from; at <= to; at++) store.put(bytes(`${prefix} ${at % 5}`), bytes(`${at}`));
}

async function saveAndClean(store: MvccStore): Promise<void> {
  await store.checkpoint(position(store.revision), []);
  await cleaned(store);
}

test("a store says that it cannot be read while it takes in a snapshot that lacks what it knows", async () => {
  const [sender, receiver] = [
    MvccStore.open(new MemoryRecordStore()),
    MvccStore.open(new MemoryRecordStore()),
  ];
  for (const store of [sender, receiver]) put(store, 1, 20);
  put(sender, 21, 50);
  sender.compact(50);
  await saveAndClean(sender);
  const snapshot = await open(sender);
  const incoming = receiver.receiveSnapshot(snapshot.missing);
  await transfer(snapshot, incoming);
  await receiver.install(incoming, position(50), ORIGIN, async () => {});
  assert.ok(receiver.isBetweenHistories);
  while (receiver.catchUp(1 << 20));
  assert.not(receiver.isBetweenHistories);
  assert.equal(contentOf(receiver), contentOf(sender));
});

test("a snapshot that is taken in piece by piece never shows half of a transaction", async () => {
  const [sender, receiver] = [
    MvccStore.open(new MemoryRecordStore()),
    MvccStore.open(new MemoryRecordStore()),
  ];
  const model = new StoreModel();
  for (let at = 0; at < 10; at++)
    model.transact(["a", "b", "c", "d"].map((key) => ({ key: `${key}${at % 3}`, value: `${at}` })));
  while (sender.revision < model.revision) model.applyNext(sender);
  await saveAndClean(sender);
  const snapshot = await open(sender);
  const incoming = receiver.receiveSnapshot(snapshot.missing);
  await transfer(snapshot, incoming);
  await receiver.install(incoming, position(40), ORIGIN, async () => {});
  const seen: number[] = [];
  while (receiver.catchUp(1)) if (!receiver.isBetweenHistories) seen.push(receiver.revision);
  assert.equal([...new Set(seen)], [4, 8, 12, 16, 20, 24, 28, 32, 36]);
});

test("what an interrupted snapshot of a lost history left on the disk does not come back", async () => {
  const stores = [0, 0, 0].map(() => MvccStore.open(new MemoryRecordStore()));
  const [lost, sender, receiver] = stores as [MvccStore, MvccStore, MvccStore];
  for (const store of stores) put(store, 1, 10);
  await saveAndClean(receiver);
  put(lost, 11, 30, "lost");
  await saveAndClean(lost);
  const first = await open(lost);
  await transfer(first, receiver.receiveSnapshot(first.missing), { stopAt: 30 });
  put(sender, 11, 50);
  sender.compact(50);
  await saveAndClean(sender);
  const second = await open(sender);
  const incoming = receiver.receiveSnapshot(second.missing);
  await transfer(second, incoming);
  await install(receiver, incoming, second);
  assert.is(receiver.hash, sender.hash); // equal
  assert.is(receiver.keyCount, sender.keyCount); // 10, and not 5
});

test("a deletion that was purged right before a leap is not taken for a revision that was left out", async () => {
  const records = await LmdbRecordStore.open(join(scratchDirectory(), "store.mdb"));
  const store = MvccStore.open(records, { purgedMin: 1 });
  store.put(bytes("key"), bytes("value"));
  deleteKey(store, bytes("key"));
  await store.checkpoint(position(1), []);
  store.leap(LEAP_MIN);
  store.compact(2);
  await store.checkpoint(position(2), []);
  await cleaned(store);
  while (store.reclaimer.isToBePurged(LEAP_MIN)) await store.reclaimer.purge(LEAP_MIN);
  assert.is(store.changes.at(2), undefined);
  assert.equal([store.changes.leapOver(2), store.changes.leapOver(3)], [undefined, LEAP_MIN]);
  await records.close();
});

test.run();
