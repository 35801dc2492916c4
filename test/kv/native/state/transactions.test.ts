/** What a transaction does (idl/kv.x, KV_TXN): all of it or nothing, once, and the same on every server. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_DELETE,
  KV_KEY_MAX,
  KV_OPS_MAX,
  KV_PUT,
  KV_RANGE_MAX,
  KV_TXN,
  KV_VALUE_MAX,
  type KvOpResult,
  KvStatus,
  type KvTxnOk,
  type KvTxnResult,
  kvDeleteArgsCodec,
  kvPutArgsCodec,
  kvTxnArgsCodec,
} from "../../../../src/kv/gen/kv.ts";
import { encodeCommand, stampCommand } from "../../../../src/kv/native/state/command.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import type { WriteResult } from "../../../../src/kv/native/state/writes.ts";
import { unfitTransaction } from "../../../../src/kv/protocol/transaction.ts";
import { EntryKind } from "../../../../src/raft/index.ts";
import { encodeXdr } from "../../../../src/xdr/index.ts";
import { applyEntry } from "../../../support/entries.ts";
import fc from "../../../support/fast-check.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import {
  type BranchText,
  type CheckText,
  type OpText,
  okOf,
  txnArgs,
} from "../../../support/transactions.ts";

const LIMITS = { valueBytes: KV_VALUE_MAX, rangeBytes: KV_VALUE_MAX };

class Bench {
  readonly records = new MemoryRecordStore();
  machine: StateMachine = openStateMachine(this.records);

  txn(branches: readonly BranchText[], session?: string, sequence?: number): KvTxnResult {
    const args = txnArgs(branches, session, sequence);
    const problem = unfitTransaction(args, LIMITS);
    if (problem !== undefined) return problem;
    return this.apply(encodeCommand(KV_TXN, encodeXdr(kvTxnArgsCodec, args))) as KvTxnResult;
  }

  apply(data: Buffer): WriteResult {
    const index = this.machine.appliedIndex + 1;
    stampCommand(data, index);
    return applyEntry(this.machine, { index, term: 1, kind: EntryKind.COMMAND, data })!;
  }

  /** One branch without checks. */
  run(ops: readonly OpText[]): KvTxnOk {
    return okOf(this.txn([{ ops }]));
  }

  put(key: string, value: string): number {
    return this.run([{ kind: "KV_OP_PUT", key, value }]).revision;
  }

  /** Whether a check holds now. */
  holds(check: CheckText): boolean {
    return this.txn([{ checks: [check] }]).status === KvStatus.KV_OK;
  }

  value(key: string): string | undefined {
    const pair = this.machine.store.get(Buffer.from(key));
    return pair === undefined ? undefined : text(pair.value);
  }

  async restart(): Promise<void> {
    const { appliedIndex, appliedTerm, logTimeMs, store } = this.machine;
    await store.checkpoint(
      { logId: 1, appliedIndex, appliedTerm, logTimeMs },
      this.machine.sections.takeChanges(),
    );
    this.machine = openStateMachine(this.records);
  }
}

function text(bytes: Uint8Array): string {
  return Buffer.from(bytes).toString();
}

function pairsOf({ pairs }: KvOpResult): string[] {
  return pairs.map(({ key, value }) => `${text(key)}=${text(value)}`);
}

test("all changes of a transaction have one revision, and readers see none of them or all", () => {
  const bench = new Bench();
  bench.put("a", "0");
  const { revision } = bench.run([
    { kind: "KV_OP_PUT", key: "a", value: "1" },
    { kind: "KV_OP_PUT", key: "b", value: "1" },
    { kind: "KV_OP_PUT", key: "c", value: "1" },
  ]);
  const { store } = bench.machine;
  assert.is(revision, store.revision);
  for (const key of ["a", "b", "c"]) {
    const pair = store.get(Buffer.from(key))!;
    assert.is(pair.modRevision, revision);
    assert.is(pair.createRevision, key === "a" ? 1 : revision);
    assert.is(store.locate(Buffer.from(key)).modRevision, revision);
  }
  for (let between = 1; between < revision; between++) assert.is(store.changes.lastUpTo(between), 1);
});

test("the first branch whose checks all hold is carried out; if none is, each says which check failed", () => {
  const bench = new Bench();
  bench.put("a", "1");
  const is = (value: string): CheckText => ({ field: "KV_VALUE", key: "a", value });
  const put = (value: string): OpText[] => [{ kind: "KV_OP_PUT", key: "b", value }];
  const branches = [
    { checks: [is("1"), is("2")], ops: put("first") },
    { checks: [is("1")], ops: put("second") },
    { ops: put("else") },
  ];
  assert.is(okOf(bench.txn(branches)).branch, 1);
  assert.is(bench.value("b"), "second");
  assert.equal(bench.txn([{ checks: [is("1"), is("2")] }, { checks: [is("3")] }]), {
    status: KvStatus.KV_CONFLICT,
    failed: [1, 0],
  });
});

test("operations see those before them; what counts is how a key was before and is behind", () => {
  const bench = new Bench();
  const first = bench.put("a", "1");
  const { revision, results } = bench.run([
    { kind: "KV_OP_PUT", key: "b", value: "1" },
    { kind: "KV_OP_PUT", key: "b", value: "2" },
    { kind: "KV_OP_GET", key: "b" },
    { kind: "KV_OP_DELETE", key: "a" },
    { kind: "KV_OP_RANGE" },
    { kind: "KV_OP_PUT", key: "a", value: "back" },
    { kind: "KV_OP_PUT", key: "gone", value: "" },
    { kind: "KV_OP_DELETE", key: "gone" },
  ]);
  assert.equal(results.map(pairsOf), [[], [], ["b=2"], [], ["b=2"], [], [], []]);
  assert.is(results[2]!.pairs[0]!.modRevision, revision);
  assert.is(results[2]!.pairs[0]!.createRevision, revision);
  assert.is(revision, first + 2, "two keys have changed");
  const { createRevision, keyVersion } = bench.machine.store.get(Buffer.from("a"))!;
  assert.equal([createRevision, keyVersion], [first, 2]);
});

test("nothing changed: no new revision", () => {
  const bench = new Bench();
  const revision = bench.put("a", "1");
  const ok = bench.run([
    { kind: "KV_OP_DELETE", key: "none" },
    { kind: "KV_OP_PUT", key: "b", value: "1" },
    { kind: "KV_OP_DELETE", key: "b" },
    { kind: "KV_OP_ADD", key: "c" },
  ]);
  assert.is(ok.revision, revision);
  assert.equal(
    ok.results.map(({ number }) => number),
    [0, 0, 1, 0],
  );
  assert.is(bench.machine.revision, revision);
});

test("a transaction that is sent again gets the same answer, and changes nothing: also behind a restart (etcd#14890, etcd#22438)", async () => {
  const bench = new Bench();
  bench.put("n", "5");
  const branches = [
    {
      ops: [
        { kind: "KV_OP_ADD", key: "n", number: 2 },
        { kind: "KV_OP_GET", key: "n" },
        { kind: "KV_OP_RANGE" },
        { kind: "KV_OP_DELETE_SPAN", key: "m", end: "z", number: 1 },
      ],
    } as const,
  ];
  const first = okOf(bench.txn(branches, "me", 1));
  assert.is(first.results[0]!.number, 7);
  bench.put("n", "100");
  bench.put("a", "new");
  const { revision } = bench.machine;
  assert.equal(plain(okOf(bench.txn(branches, "me", 1))), plain(first));
  await bench.restart();
  assert.equal(plain(okOf(bench.txn(branches, "me", 1))), plain(first));
  assert.is(bench.machine.revision, revision);
  assert.is(bench.value("n"), "100");
});

/** Buffers and views alike. */
function plain(ok: KvTxnOk): unknown {
  return JSON.parse(JSON.stringify(ok, (_, value) => (value instanceof Uint8Array ? [...value] : value)));
}

test("the very first change of a store can be asked for again, too", () => {
  const bench = new Bench();
  const add = [{ ops: [{ kind: "KV_OP_ADD", key: "n", number: 2 }] } as const];
  const first = bench.txn(add, "me", 1);
  assert.equal(bench.txn(add, "me", 1), first);
});

test("a conflict and a refusal are told again as they were, though they would not come any more", () => {
  const bench = new Bench();
  const missing = [{ checks: [{ key: "a", number: 7 }] }];
  const add = [{ ops: [{ kind: "KV_OP_ADD", key: "t", number: 1 }] } as const];
  const conflict = bench.txn(missing, "me", 1);
  assert.is(conflict.status, KvStatus.KV_CONFLICT);
  bench.put("t", "text");
  const invalid = bench.txn(add, "you", 1);
  assert.match(JSON.stringify(invalid), /the value of .*t.* is not a whole number/);
  bench.put("t", "1");
  for (let at = bench.machine.revision; at < 6; at++) bench.put("x", "");
  bench.put("a", "");
  assert.is(bench.machine.revision, 7);
  assert.equal(bench.txn(missing, "me", 1), conflict);
  assert.equal(bench.txn(add, "you", 1), invalid);
});

test("the sequence of another call is a mistake, and is told as one", () => {
  const bench = new Bench();
  const put = (value: string) => [{ ops: [{ kind: "KV_OP_PUT", key: "a", value } as const] }];
  okOf(bench.txn(put("1"), "me", 1));
  assert.is(bench.txn(put("2"), "me", 1).status, KvStatus.KV_INVALID);
  assert.is(bench.value("a"), "1");
  assert.is(okOf(bench.txn(put("1"), "me", 1)).revision, 1);
});

test("a sequence that is used for calls of two kinds does no harm to the servers, in any order", async () => {
  const session = { session: Buffer.from("me".padEnd(8, "\0")), sequence: 1 };
  const key = Buffer.from("a");
  const condition = { when: 0 } as const;
  const add = txnArgs([{ ops: [{ kind: "KV_OP_ADD", key: "n", number: 1 }] }], "me", 1);
  const calls: Readonly<Record<string, Buffer>> = {
    put: encodeCommand(KV_PUT, encodeXdr(kvPutArgsCodec, { ...session, key, value: key, condition })),
    delete: encodeCommand(KV_DELETE, encodeXdr(kvDeleteArgsCodec, { ...session, key, condition })),
    txn: encodeCommand(KV_TXN, encodeXdr(kvTxnArgsCodec, add)),
  };
  for (const [first, before] of Object.entries(calls))
    for (const [second, after] of Object.entries(calls)) {
      const bench = new Bench();
      const { status } = bench.apply(before);
      const { revision } = bench.machine;
      const answers = [bench.apply(after).status];
      await bench.restart();
      answers.push(bench.apply(after).status);
      const isOther = first !== second && [first, second].includes("txn");
      const expected = isOther ? KvStatus.KV_INVALID : status;
      assert.equal(answers, [expected, expected], `${first}, then ${second}`);
      assert.is(bench.machine.revision, revision);
    }
});

test("where history was compacted since, the answer says that it was carried out, and no results", () => {
  const bench = new Bench();
  bench.put("n", "5");
  const add = [{ ops: [{ kind: "KV_OP_ADD", key: "n", number: 2 }] } as const];
  const first = okOf(bench.txn(add, "me", 1));
  bench.put("n", "0");
  bench.machine.store.compact(bench.machine.revision);
  assert.equal(okOf(bench.txn(add, "me", 1)), { ...first, results: [] });
});

test("keys with numbers: each is new and behind those before it, whatever else changes, and the same when asked for again", async () => {
  const bench = new Bench();
  const numbered = { kind: "KV_OP_PUT_NUMBERED", key: "q/", value: "x" } as const;
  const put = { kind: "KV_OP_PUT", key: "a", value: "x" } as const;
  const numbersOf = ({ results }: KvTxnOk): number[] => results.map(({ number }) => number);
  const given = [
    ...numbersOf(bench.run([numbered, numbered, numbered])),
    ...numbersOf(bench.run([numbered])),
    ...numbersOf(bench.run([put, { ...put, key: "b" }, numbered])).slice(2),
  ];
  const branches = [{ ops: [numbered, numbered] }];
  const last = numbersOf(okOf(bench.txn(branches, "me", 1)));
  bench.put("a", "later");
  assert.equal(numbersOf(okOf(bench.txn(branches, "me", 1))), last);
  await bench.restart();
  assert.equal(numbersOf(okOf(bench.txn(branches, "me", 1))), last);
  given.push(...last);
  assert.equal(
    given,
    [...new Set(given)].sort((a, b) => a - b),
  );
  const keys = pairsOf(bench.run([{ kind: "KV_OP_RANGE", key: "q/", end: "q0" }]).results[0]!);
  assert.equal(
    keys,
    given.map((number) => `q/${number.toString(16).padStart(16, "0")}=x`),
  );
});

test("a key with a number never takes the place of another one", () => {
  const bench = new Bench();
  const numbered = { kind: "KV_OP_PUT_NUMBERED", key: "q/", value: "new" } as const;
  bench.put("q/0000000000000002", "chosen");
  assert.match(JSON.stringify(bench.txn([{ ops: [numbered] }])), /ends with the number 2/);
  assert.is(bench.value("q/0000000000000002"), "chosen");
  const undone = { kind: "KV_OP_DELETE_SPAN", key: "r/", end: "r0" } as const;
  assert.match(JSON.stringify(bench.txn([{ ops: [{ ...numbered, key: "r/" }, undone] }])), /deleted again/);
  const long = { ...numbered, key: "k".repeat(KV_KEY_MAX - 15) };
  assert.match(JSON.stringify(bench.txn([{ ops: [long] }])), /key is too long/);
});

test("a number is added to exactly, or not at all", () => {
  const bench = new Bench();
  const add = (key: string, number: number): KvTxnResult =>
    bench.txn([
      {
        ops: [
          { kind: "KV_OP_PUT", key: "log", value: "x" },
          { kind: "KV_OP_ADD", key, number },
        ],
      },
    ]);
  assert.is(okOf(add("n", 3)).results[1]!.number, 3);
  assert.is(okOf(add("n", -5)).results[1]!.number, -2);
  assert.is(bench.value("n"), "-2");
  const { revision } = bench.machine;
  for (const value of ["", "1.5", "0x10", " 1", "1\n", "9007199254740992"]) {
    bench.put("t", value);
    assert.is(add("t", 1).status, KvStatus.KV_INVALID, JSON.stringify(value));
  }
  bench.put("t", `${Number.MAX_SAFE_INTEGER}`);
  assert.is(add("t", 1).status, KvStatus.KV_INVALID, "it would not be exact");
  assert.is(bench.machine.revision, revision + 7, "only the puts of this test");
});

test("checks of a key", () => {
  const bench = new Bench();
  bench.put("a", "1");
  const created = bench.put("n", "10");
  const changed = bench.put("n", "9");
  const n = (field: CheckText["field"], relation: CheckText["relation"], number: number): boolean =>
    bench.holds({ field: field!, relation: relation!, key: "n", number });
  assert.ok(n("KV_MOD_REVISION", "KV_EQUAL", changed) && !n("KV_MOD_REVISION", "KV_EQUAL", created));
  assert.ok(n("KV_CREATE_REVISION", "KV_EQUAL", created) && n("KV_KEY_VERSION", "KV_EQUAL", 2));
  assert.ok(n("KV_NUMBER", "KV_LESS", 10), "as a number");
  assert.ok(bench.holds({ field: "KV_VALUE", relation: "KV_GREATER", key: "n", value: "10" }), "as bytes");
  assert.ok(n("KV_NUMBER", "KV_AT_MOST", 9) && n("KV_NUMBER", "KV_AT_LEAST", 9));
  assert.not(n("KV_NUMBER", "KV_GREATER", 9) || n("KV_NUMBER", "KV_NOT_EQUAL", 9));
});

test("a key that is not there: all numbers are 0, no value is equal, and it is not as it was (etcd#7184)", () => {
  const bench = new Bench();
  const revision = bench.put("a", "1");
  bench.run([{ kind: "KV_OP_DELETE", key: "a" }]);
  assert.ok(bench.holds({ key: "a" }));
  assert.ok(bench.holds({ field: "KV_NUMBER", key: "a", number: 0 }));
  assert.not(bench.holds({ field: "KV_VALUE", key: "a", value: "" }));
  assert.ok(bench.holds({ field: "KV_VALUE", relation: "KV_NOT_EQUAL", key: "a", value: "1" }));
  assert.not(bench.holds({ field: "KV_VALUE", relation: "KV_LESS", key: "a", value: "1" }));
  assert.not(bench.holds({ relation: "KV_LESS", key: "a", number: revision + 1 }));
  assert.not(bench.holds({ relation: "KV_AT_MOST", key: "a", number: revision }));
});

test("checks of a span: how many keys, and whether anything has changed, deletions included", () => {
  const bench = new Bench();
  for (const key of ["a/1", "a/2", "b/1"]) bench.put(key, "");
  const span = { key: "a/", end: "a0" };
  assert.ok(bench.holds({ field: "KV_SPAN_COUNT", ...span, number: 2 }));
  const unchanged = (number: number): boolean =>
    bench.holds({ field: "KV_SPAN_CHANGE", relation: "KV_AT_MOST", ...span, number });
  assert.ok(unchanged(2) && !unchanged(1));
  bench.put("b/2", "");
  assert.ok(unchanged(2), "another span");
  bench.run([{ kind: "KV_OP_DELETE", key: "a/1" }]);
  const { revision } = bench.machine;
  assert.ok(!unchanged(revision - 1) && unchanged(revision));
  const last = { field: "KV_SPAN_CHANGE", ...span } as const;
  assert.ok(bench.holds({ ...last, number: revision }) && !bench.holds({ ...last, number: revision - 1 }));
  bench.put("c", "");
  bench.machine.store.compact(revision + 1);
  assert.is(bench.txn([{ checks: [{ ...last, number: revision }] }]).status, KvStatus.KV_COMPACTED);
  assert.ok(unchanged(revision + 1));
});

test("whatever changes, KV_SPAN_CHANGE is what a list of all changes says", async () => {
  await fc.assert(
    fc.property(
      fc.array(fc.tuple(fc.nat(5), fc.boolean(), fc.nat(3)), { maxLength: 30 }),
      fc.nat(5),
      fc.nat(5),
      (changes, from, to) => {
        const bench = new Bench();
        const last = new Map<string, number>();
        for (const [at, isPut, more] of changes) {
          const keys = [...new Set([at, (at + more) % 6])].map(String);
          const ops = keys.map((key): OpText => {
            return isPut ? { kind: "KV_OP_PUT", key, value: "" } : { kind: "KV_OP_DELETE", key };
          });
          const { revision, results } = bench.run(ops);
          keys.forEach((key, index) => {
            if (isPut || results[index]!.number === 1) last.set(key, revision);
          });
        }
        const inSpan = [...last].filter(([key]) => key >= `${from}` && key < `${to}`);
        const number = Math.max(0, ...inSpan.map(([, revision]) => revision));
        const check = { field: "KV_SPAN_CHANGE", key: `${from}`, end: `${to}` } as const;
        const holds = (relation: CheckText["relation"], other: number): boolean =>
          bench.holds({ ...check, relation: relation!, number: other });
        for (let other = 0; other <= bench.machine.revision + 1; other++) {
          const expected = [number === other, number !== other, number < other, number > other];
          const found = [
            holds("KV_EQUAL", other),
            holds("KV_NOT_EQUAL", other),
            holds("KV_LESS", other),
            holds("KV_GREATER", other),
          ];
          assert.equal(found, expected, `${other} of ${number}`);
        }
      },
    ),
    { numRuns: 60 },
  );
});

test("a span with more keys than there were changes is checked without reading them", () => {
  const bench = new Bench();
  const ops = Array.from(
    { length: 112 },
    (_, at) => ({ kind: "KV_OP_PUT", key: `k/${at}`, value: "" }) as const,
  );
  const { revision: number } = bench.run(ops);
  const { changes } = bench.machine.store;
  const scan = changes.scan.bind(changes);
  let scans = 0;
  changes.scan = (...args) => {
    scans += 1;
    scan(...args);
  };
  const check = { field: "KV_SPAN_CHANGE", relation: "KV_AT_MOST", key: "k/", end: "k0", number } as const;
  for (let at = 0; at < 10; at++) {
    bench.put("other", `${at}`);
    assert.ok(bench.holds(check));
  }
  bench.run([{ kind: "KV_OP_DELETE", key: "k/7" }]);
  assert.not(bench.holds(check));
  assert.not(bench.holds({ ...check, number: number + 10 }));
  assert.is(scans, 0);
  assert.ok(bench.holds({ ...check, number: number + 11 }));
});

test("to delete a prefix and to put below it goes in any order, however the range is written (etcd#22445)", () => {
  const put = { kind: "KV_OP_PUT", key: "a/2", value: "new" } as const;
  for (const end of ["a0", "b", "a/\x7f"]) {
    const remove = { kind: "KV_OP_DELETE_SPAN", key: "a/", end } as const;
    const bench = new Bench();
    bench.put("a/1", "old");
    assert.is(bench.run([remove, put]).results[0]!.number, 1);
    assert.equal([bench.value("a/1"), bench.value("a/2")], [undefined, "new"]);
    assert.is(bench.run([put, remove]).results[1]!.number, 1);
    assert.is(bench.machine.store.keyCount, 0);
  }
});

test("a thousand operations, and no more; more keys than one call may change are left alone (etcd#7826)", () => {
  const bench = new Bench();
  const ops = Array.from({ length: KV_OPS_MAX }, (_, at): OpText => {
    return { kind: "KV_OP_PUT", key: `k${at}`, value: `${at}` };
  });
  assert.is(bench.run(ops).revision, KV_OPS_MAX);
  const another = { kind: "KV_OP_PUT", key: "another", value: "" } as const;
  assert.is(bench.txn([{ ops: [...ops, another] }]).status, KvStatus.KV_TOO_LARGE);
  bench.run([another]);
  const remove = { kind: "KV_OP_DELETE_SPAN", end: "z" } as const;
  assert.is(bench.txn([{ ops: [remove] }]).status, KvStatus.KV_TOO_LARGE);
  assert.is(bench.machine.store.keyCount, KV_OPS_MAX + 1);
  const some = bench.run([{ ...remove, number: KV_OPS_MAX }]).results[0]!;
  assert.equal([some.number, some.more], [KV_OPS_MAX, true]);
  assert.equal(bench.run([{ ...remove, number: 5 }]).results, [{ pairs: [], more: false, number: 1 }]);
});

test("what a range has no room for is left to the caller; what is got is whole, or all servers refuse alike (etcd#18667)", () => {
  const bench = new Bench();
  const large = "x".repeat(700_000);
  for (const key of ["a", "b"]) bench.put(key, large);
  const get = (key: string): OpText => ({ kind: "KV_OP_GET", key });
  const { revision } = bench.machine;
  const refused = bench.txn([{ ops: [{ kind: "KV_OP_PUT", key: "c", value: "" }, get("a"), get("b")] }]);
  assert.equal([refused.status, bench.machine.revision], [KvStatus.KV_TOO_LARGE, revision]);
  for (let at = 0; at < 1005; at++) bench.put(`n${at}`, "");
  const { results } = bench.run([
    get("a"),
    { kind: "KV_OP_RANGE", key: "n" },
    { kind: "KV_OP_RANGE", key: "n", number: 2 },
    { kind: "KV_OP_RANGE" },
    { kind: "KV_OP_PUT", key: "done", value: "yes" },
  ]);
  assert.equal(
    results.map(({ pairs, more }) => [pairs.length, more]),
    [
      [1, false],
      [KV_RANGE_MAX, true],
      [2, true],
      [1, true],
      [0, false],
    ],
  );
  assert.is(bench.value("done"), "yes");
});

test("a transaction does not keep the servers busy for long: what it looks at is limited, and says what to do instead", () => {
  const bench = new Bench();
  const large = "x".repeat(1 << 20);
  const is: CheckText = { field: "KV_VALUE", key: "a", value: "y" };
  bench.put("a", large);
  const isNot = { ...is, relation: "KV_NOT_EQUAL" } as const;
  assert.ok("ok" in bench.txn([{ checks: Array.from({ length: 16 }, () => isNot) }]));
  const refused = bench.txn([{ checks: Array.from({ length: 17 }, () => isNot) }]);
  assert.match(JSON.stringify(refused), /more than 16777216 bytes: compare revisions/);
  for (const field of ["KV_CREATE_REVISION", "KV_KEY_VERSION"] as const) {
    const first = { field, key: "a", number: 1 };
    assert.ok("ok" in bench.txn([{ checks: Array.from({ length: 17 }, () => first) }]));
  }
  const { revision } = bench.machine;
  const some = (from: number, count: number): void => {
    const ops = Array.from({ length: count }, (_, at): OpText => {
      return { kind: "KV_OP_PUT", key: `k${from + at}`, value: "" };
    });
    bench.run(ops);
  };
  for (let at = 0; at < 6; at++) some(at * 1000, 1000);
  const check = {
    field: "KV_SPAN_CHANGE",
    relation: "KV_AT_MOST",
    key: "l",
    end: "m",
    number: revision,
  } as const;
  const all = { ...check, relation: "KV_GREATER", key: "k", end: "l" } as const;
  assert.ok("ok" in bench.txn([{ checks: [check, all] }]));
  assert.is(bench.txn([{ checks: [all, all] }]).status, KvStatus.KV_TOO_LARGE);
});

test("where an answer has no room any more, ranges read no values", () => {
  const bench = new Bench();
  for (const key of ["a", "b"]) bench.put(key, "x".repeat(700_000));
  const { store } = bench.machine;
  const get = store.get.bind(store);
  let reads = 0;
  store.get = (key, revision) => {
    reads += 1;
    return get(key, revision);
  };
  const { results } = bench.run(Array.from({ length: 10 }, () => ({ kind: "KV_OP_RANGE" }) as const));
  assert.equal(
    results.map(({ pairs, more }) => [pairs.length, more]),
    [[1, true], ...Array.from({ length: 9 }, () => [0, true])],
  );
  assert.is(reads, 2);
});

test("long keys can be deleted, too: as many at a time as a revision can have", () => {
  const bench = new Bench();
  const keys = Array.from({ length: 600 }, (_, at) => `${at}`.padStart(4000, "0"));
  for (const some of [keys.slice(0, 300), keys.slice(300)])
    bench.run(some.map((key) => ({ kind: "KV_OP_PUT", key, value: "" }) as const));
  const remove = { kind: "KV_OP_DELETE_SPAN", end: "1" } as const;
  assert.is(bench.txn([{ ops: [remove] }]).status, KvStatus.KV_TOO_LARGE);
  const some = { ...remove, number: KV_OPS_MAX };
  assert.equal(bench.run([some]).results, [{ pairs: [], more: true, number: 524 }]);
  assert.equal(bench.run([some]).results, [{ pairs: [], more: false, number: 76 }]);
});

test("what makes no sense is refused with the place where it is, and nothing happens", () => {
  const bench = new Bench();
  const refused = (branch: BranchText, pattern: RegExp): void => {
    const result = bench.txn([{ checks: [{ key: "no", number: 1 }] }, branch]);
    assert.is(result.status, KvStatus.KV_INVALID);
    assert.match("message" in result ? result.message : "", pattern);
  };
  const first: OpText = { kind: "KV_OP_PUT", key: "a", value: "1" };
  refused({ ops: [first, { kind: "KV_OP_NONE", key: "k", value: "v" }] }, /operation 1 of branch 1: .*kind/);
  refused({ ops: [first, { kind: "KV_OP_DELETE_SPAN", key: "k" }] }, /operation 1 .*end key/);
  refused({ ops: [first, { kind: "KV_OP_DELETE", key: "a", end: "b" }] }, /end is not used/);
  refused({ ops: [first, { kind: "KV_OP_DELETE", key: "a", end: "\0" }] }, /end is not used/);
  refused({ ops: [first, { kind: "KV_OP_PUT", value: "b" }] }, /a key must not be empty/);
  refused({ checks: [{ key: "k", value: "old" }], ops: [first] }, /check 0 of branch 1: .*value is not used/);
  refused({ checks: [{ key: "k", end: "l" }], ops: [first] }, /end is not used/);
  assert.is(bench.txn([]).status, KvStatus.KV_INVALID);
  assert.is(bench.machine.revision, 0);
});

test("random transactions come to what the same operations come to on a map", async () => {
  const keys = fc.constantFrom("a", "b", "c", "d");
  const ops = fc.array(
    fc.oneof(
      fc.record({ kind: fc.constant("KV_OP_PUT" as const), key: keys, value: fc.constantFrom("1", "2") }),
      fc.record({ kind: fc.constant("KV_OP_DELETE" as const), key: keys }),
      fc.record({ kind: fc.constant("KV_OP_GET" as const), key: keys }),
      fc.record({
        kind: fc.constant("KV_OP_ADD" as const),
        key: keys,
        number: fc.integer({ min: -2, max: 2 }),
      }),
      fc.record({ kind: fc.constant("KV_OP_RANGE" as const), key: keys, end: keys, number: fc.nat(3) }),
      fc.record({ kind: fc.constant("KV_OP_DELETE_SPAN" as const), key: keys, end: keys, number: fc.nat(3) }),
    ),
    { maxLength: 8 },
  );
  await fc.assert(
    fc.property(fc.array(ops, { maxLength: 6 }), (transactions) => {
      const bench = new Bench();
      const model = new Map<string, string>();
      for (const transaction of transactions) {
        const { results } = bench.run(transaction);
        assert.equal(
          results.map((result) => [pairsOf(result), result.more, result.number]),
          transaction.map((one) => onMap(model, one)),
        );
        const all = bench.run([{ kind: "KV_OP_RANGE" }]).results[0]!;
        assert.equal(
          pairsOf(all),
          [...model].sort().map(([key, value]) => `${key}=${value}`),
        );
      }
    }),
    { numRuns: 300 },
  );
});

function onMap(
  model: Map<string, string>,
  { kind, key = "", end = "", value = "", number = 0 }: OpText,
): unknown {
  const span = [...model.keys()].sort().filter((one) => one >= key && one < end);
  const some = number === 0 ? span : span.slice(0, number);
  const text = (one: string): string => `${one}=${model.get(one)}`;
  const has = model.has(key);
  switch (kind) {
    case "KV_OP_PUT":
      model.set(key, value);
      return [[], false, 0];
    case "KV_OP_GET":
      return [has ? [text(key)] : [], false, 0];
    case "KV_OP_RANGE":
      return [some.map(text), some.length < span.length, 0];
    case "KV_OP_DELETE":
      model.delete(key);
      return [[], false, has ? 1 : 0];
    case "KV_OP_DELETE_SPAN":
      for (const one of some) model.delete(one);
      return [[], some.length < span.length, some.length];
    default: {
      const sum = Number(model.get(key) ?? 0) + number;
      if (number !== 0) model.set(key, `${sum}`);
      return [[], false, sum];
    }
  }
}

test("a range skips hundreds of keys that its transaction has deleted, and no others", () => {
  const keyAt = (at: number): string => `k${String(at).padStart(3, "0")}`;
  for (const [start, kept, expected] of [
    ["", -1, ["a", "k250", "k251"]],
    ["k", -1, ["k250", "k251", "k252"]],
    ["k", 0, ["k000", "k250", "k251"]],
    ["k", 130, ["k130", "k250", "k251"]],
    ["k010", 249, ["k249", "k250", "k251"]],
  ] as const) {
    const bench = new Bench();
    for (const key of ["a", ...Array.from({ length: 260 }, (_, at) => keyAt(at))])
      bench.machine.store.put(Buffer.from(key), Buffer.from("v"));
    const { results } = bench.run([
      { kind: "KV_OP_DELETE_SPAN", key: "k", end: keyAt(Math.max(kept, 0)) },
      { kind: "KV_OP_DELETE_SPAN", key: keyAt(kept + 1), end: keyAt(250) },
      { kind: "KV_OP_RANGE", key: start, number: 3 },
    ]);
    const { pairs, more } = results[2]!;
    assert.equal([pairs.map(({ key }) => text(key)), more], [expected, true]);
  }
});

test.run();
