// test-mostly-waits
// test-limit-ms: 300000
// test-budget-s: 30
/** What a lock with several holders costs etcd, and what a restore of etcd does to it. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { HttpCaller, type Json } from "../../support/http-api.ts";
import { type RealEtcd, testWithEtcd } from "../../support/real-etcd.ts";
import { variants } from "../../support/variants.ts";
import { assertStatus, Caller, granted, T } from "../../system/behaviour/caller.ts";
import { join, joinMany, waitingCalls, whoHolds } from "../../system/behaviour/limited-locks.ts";

const PATIENT = "--request-timeout-ms=60000";
const LIMIT = 4;
const TURNS = 8;

/** Returns the least that one of several turns costs etcd. The other turns may include the gateway's periodic work. */
async function costOfTurn(etcd: RealEtcd, waiters: number): Promise<{ ranges: number; bytes: number }> {
  const { stub, program } = await etcd.gateway([PATIENT]);
  const caller = new Caller(stub);
  const queue = await joinMany(caller, `pool of ${waiters}`, LIMIT, LIMIT + waiters);
  const holders = queue.splice(0, LIMIT);
  // A completed poll shows that the gateway has registered the waiter, and watches the queue.
  for (const { place } of queue) await caller.lockWait(place, 1);
  let answers = 0;
  const turns = queue.map(async ({ place }) => {
    for (;;) {
      const ok = granted(await caller.lockWait(place, 60_000));
      answers++;
      if (ok.held) return ok;
    }
  });
  for (const turn of turns) turn.catch(() => {});
  await waitingCalls(caller, waiters);
  const totals = (): Promise<number[]> =>
    Promise.all(
      [/^etcd_(debugging_)?mvcc_range_total/, /^etcd_network_client_grpc_sent_bytes_total/].map((name) =>
        etcd.metric(name),
      ),
    );
  const least = {
    ranges: Number.POSITIVE_INFINITY,
    bytes: Number.POSITIVE_INFINITY,
    answers: Number.POSITIVE_INFINITY,
  };
  for (let turn = 0; turn < TURNS; turn++) {
    const before = await totals();
    answers = 0;
    await caller.delete(T(holders.splice(turn % LIMIT, 1)[0]!.place));
    holders.push(await turns[turn]!);
    const after = await totals();
    least.ranges = Math.min(least.ranges, after[0]! - before[0]!);
    least.bytes = Math.min(least.bytes, after[1]! - before[1]!);
    least.answers = Math.min(least.answers, answers);
  }
  assert.is(least.answers, 1);
  program.process.kill("SIGKILL");
  return least;
}

for (const waiters of variants([100, 1_000]))
  testWithEtcd(
    `a release wakes one of ${waiters} waiters, at the same cost as one of ten`,
    {},
    async (etcd) => {
      const few = await costOfTurn(etcd, 10);
      const many = await costOfTurn(etcd, waiters);
      assert.ok(many.ranges <= 2 * few.ranges && many.bytes <= 2 * few.bytes, JSON.stringify({ few, many }));
    },
  );

async function revokeLeaseOf(etcd: RealEtcd, key: string): Promise<void> {
  const [, id] = /"Lease" : (\d+)/.exec(await etcd.ctl("get", key, "-wfields"))!;
  await etcd.ctl("lease", "revoke", BigInt(id!).toString(16));
}

testWithEtcd("after a restore, one barrier keeps all slots closed for the grace period", {}, async (etcd) => {
  const first = await etcd.gateway([PATIENT]);
  const saved = await joinMany(new Caller(first.stub), "saved", 3, 2);
  const snapshot = await etcd.backUp();
  first.program.process.kill("SIGKILL");
  await etcd.restore(snapshot);
  await eventually("etcd accepts a write", () => etcd.ctl("put", "k", "v"));
  const [port] = await freePorts(1);
  const gateway = await etcd.gateway([PATIENT, `--http=${port}`, "--http-data"]);
  await gateway.says(/no lock is granted for 60 seconds/);
  const caller = new Caller(gateway.stub);

  for (const { place } of saved) assertStatus(await caller.lockWait(place), "KV_GONE", /restored/);
  assert.not.ok(granted(await join(caller, "saved", 3)).held);
  assertStatus(await join(caller, "pool", 3, { onlyIfFree: true }), "KV_CONFLICT", /restored/);
  const waiters = await joinMany(caller, "pool", 3, 4);
  assert.equal(await whoHolds(caller, waiters), [false, false, false, false]);
  assertStatus(await caller.lock("pool", { onlyIfFree: true }), "KV_INVALID", /limit of 3, .* limit of 1;/);

  const http = await new HttpCaller(port!).ready();
  const shown = async (name: string): Promise<unknown> => {
    const { limit, queue } = (await http.ask(`GET locks/${name}`)).json;
    return [limit, queue.map(({ held }: Json) => held)];
  };
  assert.equal(await shown("pool"), [3, [false, false, false, false, false]]);
  assert.equal(await shown("saved"), [3, [false, false, false, false]]);
  await caller.lock("plain");
  assert.equal(await shown("plain"), [undefined, [undefined, undefined]]);
  // A request that times out behind the barrier leaves the queue, although fewer entries than its limit are ahead.
  const request = {
    body: { limit: 3, ttlMs: 600_000, waitMs: 50 },
    headers: { "idempotency-key": "times out" },
  };
  for (const attempt of ["first", "retry"]) {
    assert.is((await http.ask("POST locks/web", request)).status, 409, attempt);
    assert.equal(await shown("web"), [undefined, [undefined]], attempt);
  }

  // End the grace period early, as its leases would after a minute.
  await revokeLeaseOf(etcd, T(granted(await caller.range("pool/")).pairs[0]!.key));
  await revokeLeaseOf(etcd, "__sundial/grace");
  const later = new Caller((await etcd.gateway([PATIENT])).stub);
  assert.equal(await whoHolds(later, waiters), [true, true, true, false]);

  for (const { place } of waiters) await later.delete(T(place));
  await eventually(
    "the records end with their entries",
    async () => (await etcd.ctl("get", "--prefix", "__sundial/limit/pool/")) === "" || undefined,
  );
});

test.run();
