/** Waiting for a lock: what the server that was called asks the log, and when. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_MAY_ADMINISTER, type KvLockRes, KvStatus, type KvWatchRes } from "../../../../src/kv/gen/kv.ts";
import { waitForTurn } from "../../../../src/kv/native/handlers/lock-turns.ts";
import { callHandler, type KvContext, type KvHandlers } from "../../../../src/kv/protocol/handlers.ts";
import { FIT } from "../../../../src/kv/protocol/health.ts";
import { Access } from "../../../../src/kv/protocol/model/access.ts";
import { callContext } from "../../../support/call-context.ts";
import { LogOfWrites } from "../../../support/log-of-writes.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

const NO_LIMITS = { wait: () => Promise.reject(new Error("these locks have no limit")) };

test("a place is kept by the rights of before the wait, so that the log refuses it when they were taken back", async () => {
  const access = new Access();
  const noKey = new Uint8Array(0);
  const admin = { who: "user:ann", denied: false, may: KV_MAY_ADMINISTER, start: noKey, end: noKey };
  const change = (): unknown => access.change({ granted: [admin], revoked: [] });
  change();
  const asked: (number | undefined)[] = [];
  const header = { cluster: 1, server: 1, term: 1, revision: 1 };
  const behind = Buffer.from("lock/1");
  const ok = {
    place: Buffer.from("lock/2"),
    ticket: 2,
    held: false,
    validMs: 10_000,
    behind,
    ahead: 1,
    revision: 2,
  };
  const handlers = {
    lockWait: (_: unknown, context: KvContext): KvLockRes => {
      asked.push(context.rightsVersion);
      return { header, result: { status: KvStatus.KV_OK, ok } };
    },
    watch: (): KvWatchRes => {
      change();
      return { header, result: { status: KvStatus.KV_OK, ok: { events: [], next: 3 } } };
    },
  } as Pick<KvHandlers, "lockWait" | "watch">;
  const clock = new ProcessClock(new SimulatedClock(), 0);
  const { store, leases, featureLevel } = new LogOfWrites().machine;
  await waitForTurn(handlers, {
    health: { current: FIT, isBehind: false, alarms: 0 },
    clock,
    machine: { access, store, leases, isInstalling: false, featureLevel },
    limitedQueues: NO_LIMITS,
  })({ place: ok.place, waitMs: 5_000 }, callContext());
  assert.equal([asked, access.version], [[1, 1], 2]);
});

/** What the second of two in a queue hears when `meanwhile` has happened, and how often the log was asked. */
async function afterWait(meanwhile: (log: LogOfWrites, places: Buffer[]) => void): Promise<unknown[]> {
  const log = new LogOfWrites();
  const wanted = {
    session: Buffer.alloc(8),
    sequence: 0,
    name: Buffer.from("jobs"),
    value: Buffer.from("me"),
  };
  const places = [1, 2].map(() =>
    Buffer.from(log.apply("lock", { ...wanted, ttlMs: 10_000, onlyIfFree: false }).ok.place),
  );
  const header = { cluster: 1, server: 1, term: 1, revision: 2 };
  let asked = 0;
  const handlers = {
    lockWait: (args: object): KvLockRes => {
      asked++;
      return { header, result: log.apply("lockWait", args) };
    },
    watch: (): KvWatchRes => {
      meanwhile(log, places);
      return { header, result: { status: KvStatus.KV_OK, ok: { events: [], next: 4 } } };
    },
  } as unknown as Pick<KvHandlers, "lockWait" | "watch">;
  const clock = new ProcessClock(new SimulatedClock(), 0);
  const wait = waitForTurn(handlers, {
    health: { current: FIT, isBehind: false, alarms: 0 },
    clock,
    machine: log.machine,
    limitedQueues: NO_LIMITS,
  });
  const { result } = await callHandler({ lockWait: wait }, "lockWait", { place: places[1]!, waitMs: 5_000 });
  return ["ok" in result ? result.ok.held : result.status, asked];
}

function remove(log: LogOfWrites, key: Buffer | undefined): void {
  log.apply("delete", { session: Buffer.alloc(8), sequence: 0, key, condition: { when: 0 } });
}

test("whose turn has come hears it from the server that he waits at, without another write", async () => {
  assert.equal(await afterWait((log, [first]) => remove(log, first)), [true, 1]);
});

test("who still has somebody before him, or whose place is lost, hears it from the log", async () => {
  assert.equal(await afterWait(() => {}), [false, 2]);
  const both = (log: LogOfWrites, places: Buffer[]): void => {
    for (const place of places) remove(log, place);
  };
  assert.equal(await afterWait(both), [KvStatus.KV_GONE, 2]);
});

test.run();
