import { test } from "uvu";
import * as assert from "uvu/assert";
import { DiskReserve } from "../../../../../src/kv/native/node/space/disk-reserve.ts";
import { turns } from "../../../../support/until.ts";

const MIB = 2 ** 20;

/** A leader with id 1, and voters that report these rooms in MiB. null is a failed call, and undefined no limit. */
async function leaderOf(roomsMib: (number | null | undefined)[]) {
  const state = { nowMs: 0, asked: 0, roomsMib, down: new Set<number>() };
  const bytesOf = (server: number) => {
    const mib = state.roomsMib[server - 1];
    return typeof mib === "number" ? mib * MIB : mib;
  };
  const voters = roomsMib.map((_, i) => i + 1);
  const peerOf = (server: number) => ({
    get reachable() {
      return !state.down.has(server);
    },
    roomBytes: async () => {
      state.asked += 1;
      return bytesOf(server);
    },
  });
  const raft = {
    role: "leader" as const,
    term: 1,
    configuration: { index: 1, voters, learners: [], data: new Uint8Array() },
  };
  const room = {
    hasReserve: true,
    lastBytes: bytesOf(1) ?? undefined,
    measure: async () => bytesOf(1) ?? undefined,
  };
  const store = { liveBytes: 0, historyBytes: 0 };
  const writes = { unappliedBytes: 0 };
  const peers = new Map(voters.slice(1).map((server) => [server, peerOf(server)]));
  const reserve = new DiskReserve({
    self: 1,
    raft,
    room,
    peers,
    writes,
    store,
    clock: { nowMs: () => state.nowMs },
  });
  const nextSecond = async () => {
    state.nowMs += 1_000;
    reserve.poll();
    await turns();
  };
  await nextSecond();
  return { reserve, state, raft, room, writes, store, nextSecond };
}

test("puts are refused only if no quorum has room", async () => {
  for (const [rooms, isReached] of [
    [[0, 100, 100], false],
    [[100, 0, 100], false],
    [[100, 0, -1], true],
    [[0, 0, 100], true],
    [[0, undefined, undefined], false],
    [[0], true],
    [[100, 100, 0, 0], true],
  ] as const) {
    const { reserve } = await leaderOf([...rooms]);
    assert.is(reserve.isReached(), isReached, rooms.join());
  }
});

test("the room of an unreachable voter does not count", async () => {
  const { reserve, state, nextSecond } = await leaderOf([100, 100, 0]);
  state.down.add(2);
  await nextSecond();
  assert.match(reserve.message, /^the disk of server 3 is almost full; .* bring back or remove server 2,/);
});

test("a burst cannot pass the reserve before the next report", async () => {
  const { reserve, writes } = await leaderOf([500, 100, 100]);
  while (!reserve.isReached()) {
    writes.unappliedBytes += MIB;
    reserve.admitted(MIB);
    await turns();
    assert.ok(writes.unappliedBytes <= 50 * MIB);
  }
  assert.is(writes.unappliedBytes, 50 * MIB);
});

test("writes that do not make the store grow renew their credit, with few calls", async () => {
  const { reserve, state } = await leaderOf([100, 100, 100]);
  for (let i = 0; i < 1_000; i++) {
    assert.not(reserve.isReached());
    reserve.admitted(MIB);
    await turns();
  }
  assert.ok(state.asked < 100, `${state.asked} calls`);
});

test("a way out may use only a part of the reserve", async () => {
  const { reserve } = await leaderOf([-1, -1, -1]);
  assert.ok(reserve.isReached(false));
  assert.not(reserve.isReached(true));
  reserve.admitted(2 * MIB);
  assert.ok(reserve.isReached(true));
});

test("puts resume when space is freed, but not when a report fails", async () => {
  const { reserve, state, nextSecond } = await leaderOf([100, 0, 0]);
  state.roomsMib = [100, null, null];
  await nextSecond();
  assert.ok(reserve.isReached());
  state.roomsMib = [100, 100, 0];
  await nextSecond();
  assert.not(reserve.isReached());
});

test("an idle leader with room asks nobody", async () => {
  const { state, nextSecond } = await leaderOf([100, 100, 100]);
  await nextSecond();
  assert.is(state.asked, 2);
});

test("a new leader goes by its own disk until the others have reported", async () => {
  const { reserve, raft, room } = await leaderOf([100, 100, 100]);
  raft.term += 1;
  room.lastBytes = 0;
  assert.ok(reserve.isReached());
  await turns();
  assert.not(reserve.isReached());
});

test("the advice names what fills the disk: the keys, the history, or something else", async () => {
  const { reserve, store } = await leaderOf([0]);
  const advice = (liveMib: number, historyMib: number): string => {
    Object.assign(store, { liveBytes: liveMib * MIB, historyBytes: historyMib * MIB });
    return reserve.message;
  };
  assert.match(advice(10, 1), /still work; delete keys/);
  assert.match(advice(1, 10), /kv_client compact.*history-size/);
  assert.match(advice(0.01, 0.1), /almost empty.*enlarge the volume/);
  assert.not.match(advice(1, 10) + advice(0.01, 0.1), "delete keys");
});

test.run();
