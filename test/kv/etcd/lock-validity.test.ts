// test-mostly-waits
// test-limit-ms: 300000
/** `--etcd-lock-validity-ms`: the pause after a restore covers every `valid_ms` that a gateway has promised. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { promised } from "../../../src/kv/etcd/lock-barriers.ts";
import { realClock } from "../../../src/kv/front/real-ports.ts";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import { eventually } from "../../support/eventually.ts";
import { type Gateway, type RealEtcd, testWithEtcd } from "../../support/real-etcd.ts";
import { assertStatus, B, Caller, granted, T } from "../../system/behaviour/caller.ts";
import { type InProcess, inProcess } from "./support.ts";

const PATIENT = "--request-timeout-ms=60000";
const LONG_MS = 600_000;
const RAISED = [PATIENT, `--etcd-lock-validity-ms=${LONG_MS}`];
const GRACE = "__sundial/grace";
let locks = 0;

/** Takes a new lock with a TTL of an hour, and returns its `valid_ms`. */
async function validityAt({ stub }: Gateway): Promise<number> {
  const caller = new Caller(stub);
  const { held, place, validMs } = granted(await caller.lock(`job${locks++}`, { ttlMs: 3_600_000 }));
  assert.ok(held);
  assert.ok(granted(await caller.lockWait(place, 0)).validMs >= validMs);
  return validMs;
}

/** Returns the id of a key's lease in hex, and the lease's TTL in seconds. */
async function leaseOf(etcd: RealEtcd, key: string): Promise<{ id: string; ttl: number }> {
  const id = BigInt(/"Lease" : (\d+)/.exec(await etcd.ctl("get", key, "-wfields"))![1]!).toString(16);
  return { id, ttl: Number(/TTL\((\d+)s\)/.exec(await etcd.ctl("lease", "timetolive", id))![1]) };
}

/** Requires that a new request for a lock waits behind a barrier that lasts far longer than the default pause. */
async function requireLongPause(etcd: RealEtcd, { stub }: Gateway): Promise<void> {
  const { held, behind } = granted(await new Caller(stub).lock(`job${locks++}`));
  assert.not.ok(held);
  assert.is((await leaseOf(etcd, GRACE)).ttl, LONG_MS / 1_000);
  assert.ok((await leaseOf(etcd, T(behind))).ttl > 400);
}

async function kill(...gateways: readonly Gateway[]): Promise<void> {
  for (const { program } of gateways) program.process.kill("SIGKILL");
  await Promise.all(gateways.map(({ program }) => program.ended));
}

async function restore(etcd: RealEtcd, snapshot: string): Promise<void> {
  await etcd.restore(snapshot);
  await eventually("etcd is up", () => etcd.ctl("endpoint", "health"));
}

/** Saves a backup that has the epoch record, and enough revisions to reveal a restore to a gateway that starts later. */
async function backUp(etcd: RealEtcd, gateway: Gateway): Promise<string> {
  await validityAt(gateway);
  for (let writes = 0; writes < 20; writes++) await gateway.kv.put("k", "");
  return etcd.backUp();
}

/** Lets the test move the clock of in-process gateways forward. The clock of etcd does not move with it. */
function clockOf({ etcd }: InProcess): { skip(ms: number): void } {
  let skippedMs = 0;
  const nowMs = (): number => realClock.nowMs() + skippedMs;
  Object.defineProperty(etcd, "clock", { value: { ...realClock, nowMs } });
  return {
    skip(ms) {
      skippedMs += ms;
    },
  };
}

testWithEtcd(
  "all gateways use the highest value, and a backup keeps it after it was lowered",
  {},
  async (etcd) => {
    const plain = await etcd.gateway([PATIENT]);
    assert.is(await validityAt(plain), 60_000);
    assert.is(await etcd.ctl("get", "--prefix", "__sundial/validity/"), "");

    const raised = await etcd.gateway(RAISED);
    assert.is(await validityAt(raised), LONG_MS);
    await eventually(
      "the other gateway follows",
      async () => (await validityAt(plain)) === LONG_MS || undefined,
    );
    const lower = await etcd.gateway([PATIENT, "--etcd-lock-validity-ms=120000"]);
    assert.is(await validityAt(lower), LONG_MS);
    assert.is(granted(await new Caller(lower.stub).lock("short", { ttlMs: 5_000 })).validMs, 5_000);

    // No gateway is configured with the high value any more, and none remembers it, but its holders are still working.
    await kill(raised);
    const snapshot = await backUp(etcd, lower);
    await kill(plain, lower);
    await restore(etcd, snapshot);
    const restarted = await etcd.gateway([PATIENT]);
    await restarted.says(/no lock is granted for 600 seconds/);
    await requireLongPause(etcd, restarted);
    const refused = await new Caller(restarted.stub).lock("other", { onlyIfFree: true });
    assertStatus(refused, "KV_CONFLICT", /try again in [4-6]\d\d s/);

    const check = await restarted.kvClient("status", "--check");
    assert.is(check.code, 0);
    assert.match(check.stderr, /locks are paused for another \d+m.*etcd was restored/);
    const lock = await restarted.kvClient("lock", "--wait=0", "other", "--", "true");
    assert.is(lock.code, 1);
    assert.match(lock.stderr, "the lock other is not available: etcd was restored");
  },
);

testWithEtcd("a backup from before the value was raised gets the long pause", {}, async (etcd) => {
  const plain = await etcd.gateway([PATIENT]);
  const snapshot = await backUp(etcd, plain);
  const raised = await etcd.gateway(RAISED);
  await eventually(
    "the other gateway follows",
    async () => (await validityAt(plain)) === LONG_MS || undefined,
  );

  // Only the memory of a running gateway has the value.
  await kill(raised);
  await restore(etcd, snapshot);
  await plain.says(/no lock is granted for 600 seconds/);
  await requireLongPause(etcd, plain);

  // Only the flag of a starting gateway has the value.
  await kill(plain);
  await restore(etcd, snapshot);
  const restarted = await etcd.gateway(RAISED);
  await requireLongPause(etcd, restarted);
  assert.not.match(restarted.program.stderr(), "extended");
});

testWithEtcd("a gateway that began too short a pause follows its extension", {}, async (etcd) => {
  const first = await etcd.gateway([PATIENT]);
  const snapshot = await backUp(etcd, first);
  await kill(first);
  await restore(etcd, snapshot);
  await inProcess(etcd.urls, async (parts) => {
    const clock = clockOf(parts);
    const call = () => parts.etcd.newCall();
    const unaware = parts.writer();
    const short = (await unaware.restores.grace(call()))!;
    assert.is(short.lengthMs, 60_000);
    assert.is((await parts.writer(LONG_MS).restores.grace(call()))!.lengthMs, LONG_MS);

    // The short pause ends, and a waiter reaches the head of its queue.
    clock.skip(62_000);
    const ticket = short.revision + 1;
    const ok = { place: B("job/1"), ticket, held: true, validMs: 5_000, behind: B(""), revision: ticket };
    assertStatus(await promised(unaware, call(), { status: KvStatus.KV_OK, ok }), "KV_GONE", /restored/);

    // A gateway that notices the restore late, and knows of no raised value, does not shorten the pause.
    const late = parts.writer();
    parts.etcd.pin.timeline.restart("its revision has decreased");
    const again = (await late.restores.grace(call()))!;
    assert.is(again.lengthMs, LONG_MS);

    await etcd.ctl("lease", "revoke", (await leaseOf(etcd, GRACE)).id);
    clock.skip(LONG_MS + 2_000);
    assert.ok(granted(await promised(late, call(), { status: KvStatus.KV_OK, ok })).held);
  });
});

testWithEtcd("no promise outlasts the record of a value, which only its gateways renew", {}, (etcd) =>
  inProcess(etcd.urls, async (parts) => {
    const clock = clockOf(parts);
    const call = () => parts.etcd.newCall();
    const raised = parts.writer(LONG_MS).validity;
    const plain = parts.writer().validity;
    assert.is(raised.capMs, 60_000);
    for (const validity of [raised, plain]) await validity.refresh(call());
    assert.equal([raised.capMs, plain.capMs], [LONG_MS, LONG_MS]);

    clock.skip(360_000);
    assert.ok(plain.capMs > 200_000 && plain.capMs <= 300_000);
    clock.skip(300_000);
    assert.is(plain.capMs, 60_000);

    // Replace the record by one that is about to need a renewal.
    const key = `__sundial/validity/${LONG_MS}`;
    const [, id] = /lease (\w+) granted/.exec(await etcd.ctl("lease", "grant", "620"))!;
    await etcd.ctl("put", key, "x", `--lease=${id}`);
    const renewals = (): Promise<number> => etcd.metric(/^etcd_debugging_lease_renewed_total/);
    await plain.refresh(call());
    assert.is(await renewals(), 0);
    await raised.refresh(call());
    assert.is(await renewals(), 1);

    // A gateway remembers a value that has vanished from etcd until its promises have ended.
    await etcd.ctl("del", key);
    assert.equal([await plain.graceMs(call()), plain.capMs], [LONG_MS, 60_000]);
    clock.skip(660_000);
    assert.is(await plain.graceMs(call()), 60_000);
  }),
);

test.run();
