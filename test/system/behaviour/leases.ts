import * as assert from "uvu/assert";
import { KvConsistency, KvEventKind } from "../../../src/kv/gen/kv.ts";
import type { BranchText } from "../../support/transactions.ts";
import { assertStatus, B, type Behaviours, firstTurn, granted, T } from "./caller.ts";

export const OF_LEASES: Behaviours = {
  async "a lease is listed, renewed and revoked, and takes along the keys that are still bound to it"(a, b) {
    const [lease, unknown] = [B("lease #1"), B("unknown!")];
    for (const at of [a, b])
      assertStatus(
        (await at.stub.leaseGrant({ lease, ttlMs: 600_000, endsWithKeys: false })).result,
        "KV_OK",
      );
    for (const key of ["le/bound", "le/freed"]) granted(await a.bind(key, lease));
    assertStatus(await a.bind("le/none", unknown), "KV_GONE");
    await b.put("le/freed", "2");
    granted(
      await b.txn([
        {
          checks: [
            { field: "KV_KEY_LEASE", key: "le/bound", value: T(lease) },
            { field: "KV_KEY_LEASE", key: "le/freed" },
          ],
          ops: [{ kind: "KV_OP_ADD", key: "le/bound", number: 1 }],
        },
      ]),
    );
    granted(await a.lock("not listed"));
    const { leases } = granted(
      (await b.stub.leases({ from: Buffer.alloc(8), consistency: KvConsistency.KV_LINEARIZABLE })).result,
    );
    assert.equal(
      leases.map((one) => [T(one.lease), one.ttlMs, one.keys]),
      [[T(lease), 600_000, 1]],
    );
    assert.equal(
      [...granted((await b.stub.leaseRenew({ leases: [unknown, lease] })).result).ttlMs],
      [0, 600_000],
    );
    assert.equal(granted((await a.stub.leaseRevoke({ leases: [lease], onlyLate: true })).result), {
      ended: 0,
      deleted: 0,
    });
    assert.equal(granted((await a.stub.leaseRevoke({ leases: [lease, unknown], onlyLate: false })).result), {
      ended: 1,
      deleted: 1,
    });
    assert.equal([await b.value("le/bound"), await b.value("le/freed")], [undefined, "2"]);
  },

  async "a lease and a lock that nobody renews end"(a, b) {
    const lease = B("\xffshort!!");
    await a.stub.leaseGrant({ lease, ttlMs: 3_000, endsWithKeys: false });
    const { revision } = granted(await a.bind("short", lease));
    const holder = granted(await a.lock("brief", { ttlMs: 2_000 }));
    assert.ok(granted(await b.lockWait(granted(await b.lock("brief")).place, 60_000)).held);
    assertStatus(await a.lockWait(holder.place), "KV_GONE");
    assert.is((await b.events("short", revision + 1, 1))[0]!.kind, KvEventKind.KV_EVENT_DELETE);
  },

  async "a lock goes to one after the other, with growing tickets that fence late writes"(a, b) {
    const places = (await Promise.all([a, b, a, b, a, b].map((at) => at.lock("jobs"))))
      .map(granted)
      .sort((x, y) => x.ticket - y.ticket);
    assert.equal(
      places.map(({ held, behind }) => [held, T(behind)]),
      places.map((_, at) => [at === 0, T(places[at - 1]?.place ?? B(""))]),
    );
    assertStatus(await b.lock("jobs", { onlyIfFree: true }), "KV_CONFLICT");
    const turns = places.map(({ place }) => b.lockWait(place, 60_000));
    assert.not(granted(await a.lockWait(places[1]!.place, 10)).held);
    for (const [at, { place, ticket }] of places.entries()) {
      assert.ok(granted(await turns[at]!).held);
      const fenced: BranchText = {
        checks: [{ field: "KV_CREATE_REVISION", key: T(place), number: ticket }],
        ops: [{ kind: "KV_OP_PUT", key: "work" }],
      };
      granted(await a.txn([fenced]));
      await a.delete(T(place));
      assertStatus(await a.txn([fenced]), "KV_CONFLICT");
    }
  },

  async "an election is a lock with a value, and asking again takes no second place"(a, b) {
    const wish = { ...firstTurn(), value: B("alice"), onlyIfFree: true };
    const [first, again] = [granted(await a.lock("boss", wish)), granted(await b.lock("boss", wish))];
    assert.equal([again.place, again.ticket, again.held], [first.place, first.ticket, true]);
    await b.lock("boss", { value: B("bob") });
    assert.equal(
      granted(await b.range("boss/")).pairs.map(({ value }) => T(value)),
      ["alice", "bob"],
    );
    granted(await a.put(T(first.place), "alice, at another address"));
    await b.fill(T(first.place));
    assert.ok(granted(await a.lockWait(first.place)).held);
  },
};
