/** What the log makes of locks: who comes first has them, and each holder's ticket is higher than the last one's (idl/kv.x). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../../src/kv/gen/kv.ts";
import { type AnyResult, LogOfWrites } from "../../../support/log-of-writes.ts";

const NO_SESSION = Buffer.alloc(8);
const TTL_MS = 10_000;

class Bench extends LogOfWrites {
  lock(name: string, rest: object = {}): AnyResult {
    const args = {
      session: NO_SESSION,
      sequence: 0,
      value: Buffer.from("me"),
      ttlMs: TTL_MS,
      onlyIfFree: false,
    };
    return this.apply("lock", { ...args, name: Buffer.from(name), ...rest });
  }

  /** A place in the queue. */
  place(name: string): Buffer {
    const { status, ok } = this.lock(name);
    assert.is(status, KvStatus.KV_OK);
    return Buffer.from(ok.place);
  }

  wait(place: Uint8Array): AnyResult {
    return this.apply("lockWait", { place, waitMs: 0 });
  }

  holds(place: Uint8Array): boolean {
    const { status, ok } = this.wait(place);
    assert.is(status, KvStatus.KV_OK);
    return ok.held;
  }

  delete(key: Uint8Array): AnyResult {
    const condition = { when: 0 };
    return this.apply("delete", { session: NO_SESSION, sequence: 0, key, condition });
  }

  /** What the leader asks for when the time of all leases is over. */
  endLate(): AnyResult {
    const leases = [...this.machine.leases.all()].map(({ id }) => Buffer.from(id, "latin1"));
    return this.apply("leaseRevoke", { leases, onlyLate: true });
  }
}

test("who comes first holds the lock; the next one when its key is deleted, with a higher ticket", () => {
  const bench = new Bench();
  const first = bench.lock("jobs").ok;
  assert.is(Buffer.from(first.place).toString(), "jobs/0000000000000001");
  assert.equal([first.held, first.ticket, first.validMs, first.behind.length], [true, 1, TTL_MS, 0]);
  const second = bench.lock("jobs").ok;
  assert.equal([second.held, second.ticket], [false, 2]);
  assert.equal(Buffer.from(second.behind), Buffer.from(first.place));
  const third = bench.lock("jobs").ok;
  bench.delete(first.place);
  assert.is(bench.holds(second.place), true);
  assert.is(bench.holds(third.place), false);
  assert.is(bench.wait(first.place).status, KvStatus.KV_GONE);
});

test("who waits in the middle and goes away leaves the others in their order", () => {
  const bench = new Bench();
  const [a, b, c] = ["jobs", "jobs", "jobs"].map((name) => bench.place(name)) as [Buffer, Buffer, Buffer];
  bench.delete(b);
  assert.equal(Buffer.from(bench.wait(c).ok.behind), a);
  bench.delete(a);
  assert.is(bench.holds(c), true);
});

test("a holder that does not ask for the time of his lock is out, and so is one who waits", () => {
  const bench = new Bench();
  const [first, second, third] = [1, 2, 3].map(() => bench.place("jobs")) as [Buffer, Buffer, Buffer];
  bench.nowMs += TTL_MS - 1;
  assert.equal(bench.endLate().ok, { ended: 0, deleted: 0 }, "not early");
  assert.is(bench.holds(third), false);
  bench.nowMs += 1;
  assert.equal(bench.endLate().ok, { ended: 2, deleted: 2 });
  assert.is(bench.wait(first).status, KvStatus.KV_GONE);
  assert.is(bench.wait(second).status, KvStatus.KV_GONE);
  assert.is(bench.holds(third), true);
});

test("only if it is free: else a conflict, and nothing stays behind", () => {
  const bench = new Bench();
  const place = bench.place("jobs");
  const { revision } = bench.machine;
  assert.is(bench.lock("jobs", { onlyIfFree: true }).status, KvStatus.KV_CONFLICT);
  assert.is(bench.machine.revision, revision);
  bench.delete(place);
  assert.is(bench.lock("jobs", { onlyIfFree: true }).ok.held, true);
});

test("the same call again is no second place, and says how it stands now", async () => {
  const bench = new Bench();
  const first = bench.place("jobs");
  const call = { session: Buffer.from("one of 8"), sequence: 1 };
  const { place, held } = bench.lock("jobs", call).ok;
  assert.is(held, false);
  bench.delete(first);
  const { revision } = bench.machine;
  assert.equal([bench.lock("jobs", call).ok.held, bench.machine.revision], [true, revision]);
  await bench.restart();
  assert.equal(Buffer.from(bench.lock("jobs", call).ok.place), Buffer.from(place));
  assert.is(bench.lock("other", call).status, KvStatus.KV_INVALID, "another call with the same sequence");
  bench.delete(place);
  assert.is(bench.lock("jobs", call).status, KvStatus.KV_GONE);
});

test("a session that locks twice waits for itself, and does not hold the lock twice", () => {
  const bench = new Bench();
  const session = Buffer.from("one of 8");
  assert.is(bench.lock("jobs", { session, sequence: 1 }).ok.held, true);
  assert.is(bench.lock("jobs", { session, sequence: 2 }).ok.held, false);
});

test("the value of a place can change, and the place stays bound to who asks for it", () => {
  const bench = new Bench();
  const place = bench.place("leader");
  const condition = { when: 0 };
  bench.apply("put", { session: NO_SESSION, sequence: 0, key: place, value: Buffer.from("b:2"), condition });
  assert.equal([bench.wait(place).ok.held, bench.wait(place).ok.ticket], [true, 1]);
  bench.nowMs += TTL_MS;
  assert.equal(bench.endLate().ok, { ended: 1, deleted: 1 });
  assert.is(bench.keys, "");
});

test("a name below which there are other keys is no name for a lock", () => {
  const bench = new Bench();
  const condition = { when: 0 };
  const key = Buffer.from("jobs/001");
  bench.apply("put", { session: NO_SESSION, sequence: 0, key, value: key, condition });
  const { status, message } = bench.lock("jobs");
  assert.is(status, KvStatus.KV_INVALID);
  assert.match(message, /"jobs\/001" is not a place in a queue/);
});

test("nobody reaches a place by the id of its lease, which can be guessed", () => {
  const bench = new Bench();
  const place = bench.place("jobs");
  const lease = Buffer.alloc(8);
  lease[7] = 1;
  assert.equal(bench.apply("leaseRevoke", { leases: [lease], onlyLate: false }).ok, { ended: 0, deleted: 0 });
  assert.equal(bench.apply("leaseRenew", { leases: [lease] }).ok.ttlMs, [0]);
  bench.apply("leaseGrant", { lease, ttlMs: 2000, endsWithKeys: false });
  bench.nowMs += 3000;
  bench.endLate();
  assert.is(bench.holds(place), true);
});

test("a lock has nothing to do with one whose name goes on behind a slash", () => {
  const bench = new Bench();
  assert.is(bench.lock("etl/nightly").ok.held, true);
  assert.is(bench.lock("etl", { onlyIfFree: true }).ok.held, true);
  assert.is(bench.lock("etl/+eu", { onlyIfFree: true }).ok.held, true);
});

test("a restart changes nothing: who holds, who waits, and for how long", async () => {
  const bench = new Bench();
  const [first, second] = [bench.place("jobs"), bench.place("jobs")];
  bench.nowMs += 6000;
  bench.holds(second);
  await bench.restart();
  bench.nowMs += 4000;
  assert.equal(bench.endLate().ok, { ended: 1, deleted: 1 });
  assert.is(bench.wait(first).status, KvStatus.KV_GONE);
  assert.is(bench.holds(second), true);
});

test.run();
