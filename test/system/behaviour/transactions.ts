import * as assert from "uvu/assert";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import type { BranchText, CheckText, OpText } from "../../support/transactions.ts";
import { assertStatus, type Behaviours, type Caller, granted, T } from "./caller.ts";

function race<T>(
  a: Caller,
  b: Caller,
  count: number,
  act: (at: Caller, i: number) => Promise<T>,
): Promise<T[]> {
  return Promise.all(Array.from({ length: count }, (_, i) => act(i % 2 === 0 ? a : b, i)));
}

export const OF_TRANSACTIONS: Behaviours = {
  async "the first branch that holds is carried out at one revision, each operation seeing those before"(
    a,
    b,
  ) {
    await a.fill("t/a", "t/b", "t/c");
    const never: BranchText = { checks: [{ key: "t/none" }, { key: "t/a" }] };
    assert.equal(await a.txn([never, never]), { status: KvStatus.KV_CONFLICT, failed: [1, 1] });
    const ops: OpText[] = [
      { kind: "KV_OP_DELETE_SPAN", key: "t/", end: "t0" },
      { kind: "KV_OP_PUT", key: "t/b", value: "1" },
      { kind: "KV_OP_ADD", key: "t/b", number: 4 },
      { kind: "KV_OP_RANGE", key: "t/", end: "t0" },
    ];
    const { branch, revision, results } = granted(
      await a.txn([never, { checks: [{ field: "KV_VALUE", key: "t/a", value: "t/a" }], ops }]),
    );
    assert.equal([branch, ...results.map(({ number }) => number)], [1, 3, 0, 5, 0]);
    const { pairs } = granted(await b.range("t/"));
    assert.equal(
      pairs.map(({ value, modRevision }) => [T(value), modRevision]),
      [["5", revision]],
    );
    assert.equal(results[3]!.pairs, pairs);
  },

  async "an operation that cannot be done undoes those before it"(a) {
    assertStatus(
      await a.txn([
        {
          ops: [
            { kind: "KV_OP_PUT", key: "u", value: "text" },
            { kind: "KV_OP_ADD", key: "u", number: 1 },
          ],
        },
      ]),
      "KV_INVALID",
      /whole number/,
    );
    assert.is(await a.value("u"), undefined);
  },

  async "a deletion is a change of its span"(a, b) {
    const number = await a.fill("s/a", "s/b");
    const unchanged: BranchText = {
      checks: [{ field: "KV_SPAN_CHANGE", relation: "KV_AT_MOST", key: "s/", end: "s0", number }],
      ops: [{ kind: "KV_OP_PUT", key: "sum" }],
    };
    granted(await b.txn([unchanged]));
    await a.delete("s/a");
    assertStatus(await b.txn([unchanged]), "KV_CONFLICT");
  },

  async "a large span is deleted a thousand keys at a time"(a) {
    await a.fill(...Array.from({ length: 1_200 }, (_, i) => `many/${i}`));
    const remove = (number: number) =>
      a.txn([{ ops: [{ kind: "KV_OP_DELETE_SPAN", key: "many/", end: "many0", number }] }]);
    assertStatus(await remove(0), "KV_TOO_LARGE");
    assert.equal(granted(await remove(1_000)).results, [{ pairs: [], more: true, number: 1_000 }]);
    assert.equal(granted(await remove(0)).results, [{ pairs: [], more: false, number: 200 }]);
  },

  async "callers that add at the same time each get another sum"(a, b) {
    const sums = await race(
      a,
      b,
      30,
      async (at) =>
        granted(await at.txn([{ ops: [{ kind: "KV_OP_ADD", key: "n", number: 1 }] }])).results[0]!.number,
    );
    assert.equal([new Set(sums).size, await a.value("n")], [30, "30"]);
  },

  async "a check of the count lets no more in than it says"(a, b) {
    const checks: CheckText[] = [
      { field: "KV_SPAN_COUNT", relation: "KV_LESS", key: "seat/", end: "seat0", number: 3 },
    ];
    await race(a, b, 12, (at, i) => at.txn([{ checks, ops: [{ kind: "KV_OP_PUT", key: `seat/${i}` }] }]));
    assert.is(granted(await a.list("seat/", "KV_LIST_COUNT")).count, 3);
  },

  async "of two callers without a session that drain a span, one gets its pairs"(a, b) {
    const span = { key: "d/", end: "d0" };
    const drain: BranchText = {
      ops: [
        { kind: "KV_OP_RANGE", ...span },
        { kind: "KV_OP_DELETE_SPAN", ...span },
      ],
    };
    for (let round = 0; round < 5; round++) {
      await a.fill("d/1", "d/2");
      const results = await race(a, b, 2, (at) => at.txn([drain], { session: Buffer.alloc(8), sequence: 0 }));
      assert.equal(results.map((result) => granted(result).results[0]!.pairs.length).sort(), [0, 2]);
    }
  },

  async "numbered keys are a queue: in the order of their writes, and each is taken once"(a, b) {
    await race(a, b, 16, (at, i) =>
      at.txn([{ ops: [{ kind: "KV_OP_PUT_NUMBERED", key: "q/", value: `${i}` }] }]),
    );
    const revisions = granted(await a.range("q/")).pairs.map(({ createRevision }) => createRevision);
    assert.equal(
      revisions,
      [...revisions].sort((x, y) => x - y),
    );
    const first = { key: "q/", end: "q0", number: 1 };
    const taken = await race(a, b, 16, (at) =>
      at.txn([
        {
          ops: [
            { kind: "KV_OP_RANGE", ...first },
            { kind: "KV_OP_DELETE_SPAN", ...first },
          ],
        },
      ]),
    );
    assert.is(new Set(taken.map((result) => T(granted(result).results[0]!.pairs[0]!.value))).size, 16);
  },
};
