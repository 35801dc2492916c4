import { randomBytes } from "node:crypto";
import * as assert from "uvu/assert";
import { KV_KEY_MAX, KV_VALUE_MAX, KV_WATCH_PREVIOUS } from "../../../src/kv/gen/kv.ts";
import { op } from "../../support/transactions.ts";
import { type Behaviours, firstTurn, granted } from "./caller.ts";

export const OF_EXTREMES: Behaviours = {
  async "a transaction reads a value of 1 MiB twice, at any server, and again when it is sent again"(a, b) {
    granted(await a.put("large", "v".repeat(KV_VALUE_MAX)));
    const ops = [
      { kind: "KV_OP_GET", key: "large" },
      { kind: "KV_OP_RANGE", key: "large", end: "largf" },
    ] as const;
    const turn = firstTurn();
    for (const caller of [b, a, b]) {
      const { results } = granted(await caller.txn([{ ops }], turn));
      assert.equal(
        results.map(({ pairs }) => pairs[0]!.value.length),
        [KV_VALUE_MAX, KV_VALUE_MAX],
      );
    }
  },

  async "ranges of thousands of pairs show the store as the transaction has left it"(a, b) {
    await a.fill(...Array.from({ length: 900 }, (_, at) => `many/${at}`));
    const range = { kind: "KV_OP_RANGE", key: "many/", end: "many0" } as const;
    const ops = [range, range, range, range, { kind: "KV_OP_DELETE", key: "many/7" }, range] as const;
    const { results } = granted(await b.txn([{ ops }]));
    assert.equal(
      results.map(({ pairs }) => pairs.length),
      [900, 900, 900, 900, 0, 899],
    );
  },

  async "a watcher gets past the end of a lease with 1,000 of the longest keys"(a, b) {
    const lease = randomBytes(8);
    await a.stub.leaseGrant({ lease, ttlMs: 600_000, endsWithKeys: false });
    let revision = 0;
    for (let part = 0; part < 10; part++) {
      const keys = Array.from({ length: 100 }, (_, at) => `long/${part}/${at}`.padEnd(KV_KEY_MAX, "."));
      const ops = keys.map((key) => ({ ...op({ kind: "KV_OP_PUT", key }), lease }));
      ({ revision } = granted(
        (await a.stub.txn({ ...firstTurn(), branches: [{ checks: [], ops }] })).result,
      ));
    }
    granted((await a.stub.leaseRevoke({ leases: [lease], onlyLate: false })).result);
    assert.is((await b.events("long/", revision + 1, 1000, { flags: KV_WATCH_PREVIOUS })).length, 1000);
  },
};
