import { test } from "uvu";
import * as assert from "uvu/assert";
import { json, type KvSchema, text } from "../../../../src/kv/index.ts";
import { int32Codec } from "../../../../src/xdr/index.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { codeOf, simulated } from "../stage.ts";

const keysOf = (items: readonly { key: Buffer }[]): string => items.map(({ key }) => key).join(" ");

simulated("ranges cover the namespace, cannot leave it, and return relative keys", async ({ kv }) => {
  for (const key of ["n", "n/", "n/a", "n/d/1", "n/d/2", "n0"]) await kv.put(key, "v");
  const space = kv.namespace("n/", { codec: text() });
  for (const range of [{}, { prefix: "" }, { start: "" }, { start: "\0" }, { end: "zzz" }])
    assert.is(keysOf((await space.range(range)).pairs), "a d/1 d/2");
  assert.is(keysOf((await space.list({ separator: "/" }).next()).value!.entries), "a d/");
  for (const reverse of [false, true]) {
    const { next: from } = (await space.entries({ limit: 1, reverse }).next()).value!;
    assert.is(
      keysOf((await space.entries({ from, reverse }).next()).value!.entries),
      reverse ? "d/1 a" : "d/1 d/2",
    );
  }
  assert.is(keysOf((await space.history("a").next()).value!.changes), "a");
  assert.is(keysOf(await space.update((tx) => tx.range())), "a d/1 d/2");
  assert.is((await space.namespace("d/").entry("1", { values: true }))?.value, "v");
  assert.is(await codeOf(space.get("")), "OUT_OF_LIMITS");
  await failureOfClass(TypeError, space.range({ prefx: "d/" } as never));
  await failureOfClass(RangeError, space.deleteRange({ prefix: "" }));
  assert.throws(() => space.txn().deleteRange({ prefix: "" }), /name the keys/);
  assert.is(await space.deleteRange({ start: "\0" }), 3);
  assert.is(keysOf((await kv.range()).pairs), "n n/ n0");
});

simulated(
  "a pair is a plain object that can be copied and wrapped, and decodes its value once",
  async ({ kv }) => {
    await kv.put("n/a", '{"size":1}');
    const pair = (await kv.namespace("n/", { codec: json() }).get("a"))!;
    assert.is(Object.getPrototypeOf(pair), Object.prototype);
    assert.is(new Proxy(pair, {}).value, pair.value);
    assert.equal(Reflect.ownKeys({ ...pair }), Object.keys(pair));
    assert.equal(structuredClone(pair).value, { size: 1 });
  },
);

simulated(
  "every way to read gives values of their own, and an invalid value fails only when it is read",
  async ({ kv }) => {
    const values = [{ name: "a" }, { name: "Zürich" }, { name: "x".repeat(2_000) }];
    const space = kv.namespace("n/", { codec: json<{ name: string }>() });
    for (const [at, value] of values.entries()) await space.put(`ä${at}`, value);
    await space.put("ascii", { name: "b" });
    await kv.put("n/ö", "{");
    await using cache = await space.cache({ onError() {} });
    const state = async () => {
      for await (const { kind, changes } of space.watchBatches({ withState: true }))
        if (kind === "state") return changes;
      return [];
    };
    const reads = {
      range: async () => (await space.range()).pairs,
      scan: () => Array.fromAsync(space.scan()),
      entries: async () => (await space.entries({ values: true }).next()).value!.entries,
      transaction: async () => (await space.txn().range({}).commit()).results[0].pairs,
      state,
      cache: async () => cache.entries(),
    };
    for (const [name, read] of Object.entries(reads))
      for (let round = 0; round < 2; round++) {
        const pairs = [...(await read())!];
        const invalid = pairs.pop()!;
        assert.is(keysOf(pairs), "ascii ä0 ä1 ä2", name);
        assert.equal(
          pairs.map(({ value }) => value),
          [{ name: "b" }, ...values],
          name,
        );
        assert.throws(() => invalid.value, /n\/ö/, name);
        for (const { key, value } of pairs) {
          assert.is(key.buffer.byteLength, key.length, name);
          key.fill(0);
          value!.name = "changed";
        }
      }
  },
);

simulated("a codec that replaces fromBytes of a built-in codec may keep its bytes", async ({ kv }) => {
  await kv.txn().put("n/a", "1").put("n/b", "22").commit();
  const space = kv.namespace("n/", {
    codec: { ...text(), fromBytes: (bytes) => `${bytes.buffer.byteLength}` },
  });
  await using cache = await space.cache();
  for (const pairs of [(await space.range()).pairs, cache.entries()])
    assert.equal(
      pairs.map(({ value }) => value),
      ["1", "2"],
    );
});

simulated("conditions, numbered keys, locks and registrations are inside the namespace", async ({ kv }) => {
  await kv.put("q/outside", "");
  const space = kv.namespace("n/", { codec: int32Codec });
  await space.register("me", 7);
  await space.lead("locks/job", async (lock) => {
    const { results } = await space
      .txn()
      .if(lock.place)
      .exists()
      .and("me")
      .is(7)
      .and({ prefix: "q/" })
      .isEmpty()
      .putNumbered("q/", 8)
      .range({ prefix: "q/" })
      .commit();
    assert.equal([(await space.get(results[0]))?.value, results[1].pairs[0]?.value], [8, 8]);
    assert.is((await space.holders(lock.name).next()).value?.ticket, lock.ticket);
    assert.equal([await space.count({ withLocks: true }), await space.count()], [3, 2]);
  });
});

simulated("concurrent watches strip their own prefixes, and survive an undecodable value", async ({ kv }) => {
  const outer = kv.namespace("n/", { codec: json<number>() });
  const { revision: from } = await kv.put("n/in/k", "{");
  await outer.put("in/k", 1);
  await outer.delete("in/k");
  const watches = { "in/k": outer.watch({ from }), k: outer.namespace("in/").watch({ key: "k", from }) };
  await Promise.all(
    Object.entries(watches).map(async ([key, watch]) => {
      const invalid = (await watch.next()).value!;
      assert.is(String(invalid.key), key);
      assert.throws(() => invalid.value, /n\/in\/k cannot be decoded/);
      for (const value of [1, undefined]) assert.is((await watch.next()).value!.value, value);
      const [waiting] = await Promise.all([watch.next(), watch.return()]);
      assert.ok(waiting.done);
    }),
  );
});

test("codecs reject invalid values in both directions", () => {
  const schema: KvSchema<number> = {
    "~standard": {
      validate: (value) =>
        typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] },
    },
  };
  assert.is(json(schema).fromBytes(Buffer.from("1")), 1);
  assert.throws(() => json(schema).fromBytes(Buffer.from("[]")), /not a number/);
  assert.throws(() => json(schema).toBytes("1" as never), /not a number/);
  assert.throws(() => json().toBytes(undefined), /cannot represent/);
  assert.throws(() => text().fromBytes(Buffer.of(0xff)));
});

test("json() rejects values that JSON would lose", () => {
  const lost = [
    Number.NaN,
    -Infinity,
    new Set([1]),
    new Map(),
    /a/,
    new Date(Number.NaN),
    () => 1,
    [undefined],
  ];
  for (const value of lost)
    for (const outer of [value, { a: [value] }])
      assert.throws(() => json().toBytes(outer), /cannot represent/);
  assert.is(
    json().toBytes({ a: undefined, b: [null, true, 1.5], c: new Date(0) }),
    '{"b":[null,true,1.5],"c":"1970-01-01T00:00:00.000Z"}',
  );
});

test("json() rejects a write that its schema would change", () => {
  type Account = { name: string; cents: number };
  const validate = (value: unknown): { value: Account } => {
    const { name, cents } = value as Account;
    return { value: { name, cents: Math.trunc(cents) } };
  };
  const codec = json({ "~standard": { validate } });
  assert.is(codec.toBytes({ cents: 99, name: "ann" }), '{"cents":99,"name":"ann"}');
  assert.throws(() => codec.toBytes({ cents: 99.5, name: "ann" }), /changes the value/);
});

test("json() rejects a plain function as its schema", () => {
  assert.throws(() => json(Number as never), /takes a Standard Schema/);
});

simulated("an update with too many reads points to tx.range", async ({ kv }) => {
  const updating = kv.update(async (tx) => {
    await Promise.all(Array.from({ length: 1_001 }, (_, at) => tx.get(`key${at}`)));
    tx.put("sum", "0");
  });
  assert.match(await updating.then(String, String), "only one for a tx.range");
});

simulated("add, pages and withLock use relative keys", async ({ kv }) => {
  await kv.put("a", "100");
  const space = kv.namespace("n/", { codec: json<number>() });
  assert.equal([await space.add("a"), await space.add("a", 4), await space.add("b", -2)], [1, 5, -2]);
  const pairs: [string, number][] = [];
  for await (const page of space.pages())
    for (const { key, value } of page.pairs) pairs.push([String(key), value]);
  assert.equal(pairs, [
    ["a", 5],
    ["b", -2],
  ]);
  assert.is(await space.withLock("job", () => kv.count({ prefix: "n/job/", withLocks: true })), 1);
  await failureOfClass(
    SyntaxError,
    space.withLock("job", () => Promise.reject(new SyntaxError())),
  );
  assert.is(await kv.count({ prefix: "n/job/", withLocks: true }), 0);
});

simulated("an asynchronous schema that rejects causes one error, and no write", async ({ kv }) => {
  const validate = () => Promise.reject(new Error("this rejection must not go unhandled"));
  const schema = { "~standard": { version: 1, vendor: "test", validate } } as KvSchema<number>;
  const error = await failureOfClass(Error, kv.namespace("n/", { codec: json(schema) }).put("k", 1));
  assert.match(error.message, "the schema is asynchronous");
  assert.is(await kv.count({ withLocks: true }), 0);
});

test.run();
