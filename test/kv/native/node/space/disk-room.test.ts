import { test } from "uvu";
import * as assert from "uvu/assert";
import { DiskRoom } from "../../../../../src/kv/native/node/space/disk-room.ts";

const MIB = 2 ** 20;

function roomOf(freeBytes: () => Promise<number | undefined>, reserveBytes?: number) {
  const store = { indexBytes: 0, uncheckpointedBytes: 0, reusableBytes: 0, revision: 0, savedRevision: 0 };
  const log = {
    sizeBytes: 32 * MIB,
    preallocatedBytes: 0,
    lastIndex: 0,
    dataBytesAfter: () => 0,
    capacityWith: (bytes: number) => bytes + log.preallocatedBytes,
  };
  const machine = { appliedIndex: 0, store };
  const space = async () => {
    const bytes = await freeBytes();
    return bytes === undefined ? undefined : { freeBytes: bytes, totalBytes: Infinity };
  };
  return {
    store,
    log,
    room: new DiskRoom({ space, reserveBytes, log, machine, clock: { nowMs: () => 0 } }),
  };
}

test("unused space in the store and the log counts as room, but does not let the log grow", async () => {
  const { room, store, log } = roomOf(async () => 10 * MIB);
  assert.is(await room.measure(), -34 * MIB);
  assert.ok(room.isUsedUp);
  store.reusableBytes = 100 * MIB;
  log.preallocatedBytes = 20 * MIB;
  assert.is(await room.measure(), (10 + 20 - 8) * MIB);
  assert.equal([room.isUsedUp, room.isTight], [false, true]);
});

test("a log that is kept for an absent server uses up the room, however empty the store is", async () => {
  const { room, store, log } = roomOf(async () => 0);
  store.reusableBytes = 1_000 * MIB;
  log.preallocatedBytes = 8 * MIB;
  await room.measure();
  assert.ok(room.isUsedUp);
});

test("changes that await a checkpoint count with the pages that they can waste", async () => {
  const { room, store } = roomOf(async () => 144 * MIB);
  store.uncheckpointedBytes = 20 * MIB;
  store.revision = 10_000;
  assert.is(await room.measure(), 60 * MIB);
  store.revision = 256;
  assert.is(await room.measure(), 78 * MIB);
});

test("the reserve grows with the keys up to 300 MiB, unless its size is given", async () => {
  for (const [indexMib, givenMib, reserveMib] of [
    [100, undefined, 144],
    [5_000, undefined, 300],
    [5_000, 60, 60],
  ] as const) {
    const { room, store } = roomOf(async () => 1_000 * MIB, givenMib && givenMib * MIB);
    store.indexBytes = indexMib * MIB;
    assert.is(await room.measure(), (1_000 - reserveMib) * MIB);
  }
});

test("there is no limit if the free space is unknown or the reserve is off", async () => {
  const failing = () => Promise.reject(new Error("EIO"));
  for (const { room } of [roomOf(async () => undefined), roomOf(failing), roomOf(async () => 0, 0)]) {
    assert.is(await room.measure(), undefined);
    assert.equal([room.isUsedUp, room.isTight], [false, false]);
  }
});

test("a hung disk is asked only once", () => {
  let calls = 0;
  const { room } = roomOf(() => {
    calls += 1;
    return new Promise(() => {});
  });
  room.poll();
  room.poll();
  void room.measure();
  assert.is(calls, 1);
});

test("the reserve is at most 60% of the volume, unless its size is given", async () => {
  const { store, log } = roomOf(async () => 0);
  for (const [totalMib, givenMib, reserveMib] of [
    [30, undefined, 18],
    [100, undefined, 44],
    [undefined, undefined, 44],
    [30, 25, 25],
  ] as const) {
    const room = new DiskRoom({
      space: async () => ({ freeBytes: 28 * MIB, totalBytes: (totalMib ?? Infinity) * MIB }),
      reserveBytes: givenMib && givenMib * MIB,
      log,
      machine: { appliedIndex: 0, store },
      clock: { nowMs: () => 0 },
    });
    assert.is(await room.measure(), (28 - reserveMib) * MIB);
  }
});

test.run();
