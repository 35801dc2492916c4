/** What the log makes of leases: keys that go away together with their owner (idl/kv.x). */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvField, KvOpKind, KvRelation, KvStatus } from "../../../../src/kv/gen/kv.ts";
import fc from "../../../support/fast-check.ts";
import { type AnyResult, LogOfWrites } from "../../../support/log-of-writes.ts";

const NO_LEASE = Buffer.alloc(8);
const TTL_MS = 10_000;

const idOf = (name: string): Buffer => Buffer.from(name.padEnd(8, "."));

class Bench extends LogOfWrites {
  grant(name: string, ttlMs = TTL_MS, endsWithKeys = false): AnyResult {
    return this.apply("leaseGrant", { lease: idOf(name), ttlMs, endsWithKeys });
  }

  renew(...names: string[]): string[] {
    const { ttlMs } = this.apply("leaseRenew", { leases: names.map(idOf) }).ok;
    return names.filter((_, at) => ttlMs[at] === 0);
  }

  revoke(name: string, onlyLate = false): AnyResult {
    return this.apply("leaseRevoke", { leases: [idOf(name)], onlyLate });
  }

  /** Puts keys, each with the lease whose name follows an `@`, in one transaction. */
  put(...keys: string[]): AnyResult {
    const ops = keys.map((key) => {
      const [name, lease] = key.split("@") as [string, string | undefined];
      const rest = { end: Buffer.alloc(0), value: Buffer.from("v"), number: 0 };
      return {
        ...rest,
        kind: KvOpKind.KV_OP_PUT,
        key: Buffer.from(name),
        lease: lease === undefined ? NO_LEASE : idOf(lease),
      };
    });
    return this.apply("txn", { session: NO_LEASE, sequence: 0, branches: [{ checks: [], ops }] });
  }
}

test("the end of a lease deletes its keys, all in one revision", () => {
  const bench = new Bench();
  bench.grant("web");
  bench.put("a@web", "b@web", "c");
  const { revision } = bench.machine;
  assert.equal(bench.revoke("web").ok, { ended: 1, deleted: 2 });
  assert.is(bench.keys, "c");
  assert.is(
    bench.machine.store.changes.lastUpTo(revision + 1),
    revision,
    "no revision has one of them alone",
  );
  assert.equal(bench.revoke("web").ok, { ended: 0, deleted: 0 });
});

test("a lease that is renewed in time lives, also where somebody thought it late", () => {
  const bench = new Bench();
  bench.grant("web");
  bench.put("a@web");
  bench.nowMs += TTL_MS - 1;
  assert.equal(bench.revoke("web", true).ok, { ended: 0, deleted: 0 });
  assert.equal(bench.renew("web", "db"), ["db"]);
  bench.nowMs += 1;
  assert.equal(bench.revoke("web", true).ok, { ended: 0, deleted: 0 });
  bench.nowMs += TTL_MS - 1;
  assert.equal(bench.revoke("web", true).ok, { ended: 1, deleted: 1 });
  assert.equal(bench.renew("web"), ["web"]);
});

test("a key belongs to the lease of its last put; without one it stays", () => {
  const bench = new Bench();
  bench.grant("web");
  bench.grant("db");
  bench.put("a@web", "b@web", "c@web");
  bench.put("a@db");
  bench.put("b");
  bench.revoke("web");
  assert.is(bench.keys, "a b");
  bench.revoke("db");
  assert.is(bench.keys, "b");
});

test("a put with a lease that is not there changes nothing", () => {
  const bench = new Bench();
  const { status, message } = bench.put("a", "b@web");
  assert.is(status, KvStatus.KV_GONE);
  assert.match(message, /lease/);
  assert.is(bench.keys, "");
});

test("granting a lease twice does no harm: it begins anew, with the time of the second call", () => {
  const bench = new Bench();
  bench.grant("web");
  bench.put("a@web");
  bench.nowMs += 9000;
  assert.is(bench.grant("web", 3000).status, KvStatus.KV_OK);
  bench.nowMs += 2999;
  assert.is(bench.revoke("web", true).ok.ended, 0);
  bench.nowMs += 1;
  assert.equal(bench.revoke("web", true).ok, { ended: 1, deleted: 1 });
});

test("a lease has 1,000 keys at most, since they are deleted in one revision", () => {
  const bench = new Bench();
  bench.grant("web");
  assert.is(bench.put(...Array.from({ length: 1000 }, (_, i) => `${i}@web`)).status, KvStatus.KV_OK);
  assert.is(bench.put("5@web").status, KvStatus.KV_OK, "it has that one already");
  assert.is(bench.put("more@web").status, KvStatus.KV_TOO_LARGE);
  assert.is(bench.revoke("web").ok.deleted, 1000);
});

test("what a transaction costs does not grow with keys times leases: all servers wait for it", () => {
  const bench = new Bench();
  const names = Array.from({ length: 100 }, (_, at) => `${at}`);
  for (const name of names) bench.grant(name);
  const { store } = bench.machine;
  const recordAt = store.recordAt.bind(store);
  let looks = 0;
  store.recordAt = (at) => {
    looks += 1;
    return recordAt(at);
  };
  assert.is(bench.put(...names.map((name) => `${name}@${name}`)).status, KvStatus.KV_OK);
  assert.is(looks, names.length);
});

test("a lease may end with the last of its keys, and not while that is only put again", () => {
  const bench = new Bench();
  bench.grant("once", TTL_MS, true);
  assert.equal(bench.renew("once"), [], "as long as it never had one");
  bench.put("a@once");
  bench.put("a@once");
  assert.equal(bench.renew("once"), []);
  bench.put("a");
  assert.equal(bench.renew("once"), ["once"]);
  assert.is(bench.keys, "a");
});

test("a transaction can ask for the lease of a key; a key that does not exist has none, and does not stay either", () => {
  const bench = new Bench();
  bench.grant("web");
  bench.put("bound@web", "free");
  const holds = (key: string, value: Uint8Array, relation: number): boolean => {
    const check = {
      field: KvField.KV_KEY_LEASE,
      relation,
      key: Buffer.from(key),
      end: Buffer.alloc(0),
      number: 0,
    };
    const branches = [{ checks: [{ ...check, value }], ops: [] }];
    return bench.apply("txn", { session: NO_LEASE, sequence: 0, branches }).status === KvStatus.KV_OK;
  };
  const none = Buffer.alloc(0);
  for (const [key, lease, expected] of [
    ["bound", idOf("web"), true],
    ["bound", idOf("other"), false],
    ["bound", none, false],
    ["free", none, true],
    ["free", idOf("web"), false],
    ["missing", none, false],
    ["missing", idOf("web"), false],
  ] as const) {
    assert.is(holds(key, lease, KvRelation.KV_EQUAL), expected, key);
    assert.is(holds(key, lease, KvRelation.KV_NOT_EQUAL), !expected, key);
  }
});

test("adding to a number leaves the key with its lease", () => {
  const bench = new Bench();
  bench.grant("web");
  const op = { kind: KvOpKind.KV_OP_PUT, key: Buffer.from("n"), end: Buffer.alloc(0), number: 0 };
  const put = { ...op, value: Buffer.from("1"), lease: idOf("web") };
  const add = { ...op, kind: KvOpKind.KV_OP_ADD, value: Buffer.alloc(0), number: 1, lease: NO_LEASE };
  const run = (one: object): AnyResult =>
    bench.apply("txn", { session: NO_LEASE, sequence: 0, branches: [{ checks: [], ops: [one] }] });
  run(put);
  assert.is(run(add).ok.results[0].number, 2);
  assert.equal(bench.revoke("web").ok, { ended: 1, deleted: 1 });
});

test("whatever happens, checkpoints have the same leases as memory", async () => {
  const names = ["a", "b", "c"];
  const step = fc.oneof(
    fc.record({ kind: fc.constant("grant"), lease: fc.constantFrom(...names) }),
    fc.record({ kind: fc.constant("revoke"), lease: fc.constantFrom(...names) }),
    fc.record({
      kind: fc.constant("put"),
      lease: fc.constantFrom(...names, ""),
      key: fc.constantFrom("1", "2", "3"),
    }),
    fc.constant({ kind: "restart" }),
  );
  const state = ({ machine }: Bench): unknown =>
    machine.leases.all().map((lease) => [lease.id, lease.deadlineMs, machine.leases.keysOf(lease).sort()]);
  await fc.assert(
    fc.property(fc.array(step, { maxLength: 30 }), async (steps) => {
      const [bench, restarted] = [new Bench(), new Bench()];
      for (const { kind, lease, key } of steps as { kind: string; lease: string; key: string }[]) {
        for (const one of [bench, restarted]) {
          one.nowMs += 1;
          if (kind === "grant") one.grant(lease);
          else if (kind === "revoke") one.revoke(lease);
          else if (kind === "put") one.put(lease === "" ? key : `${key}@${lease}`);
        }
        if (kind === "restart") await restarted.restart();
        assert.equal(state(restarted), state(bench));
        assert.is(restarted.machine.store.hash, bench.machine.store.hash);
      }
    }),
    { numRuns: 60 },
  );
});

test.run();
