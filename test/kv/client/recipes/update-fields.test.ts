/** The shared scenarios of rule 17.3 in test/system/clients cover the ordinary cases for all languages. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { z } from "zod";
import { json, type KvCodec } from "../../../../src/kv/client/keys/codecs.ts";
import { keepingFields, keepMovedFields } from "../../../../src/kv/client/recipes/update-fields.ts";

type Fields = Record<string, unknown>;

function codecOf(schema: (value: Fields) => unknown): KvCodec<unknown> {
  return json({ "~standard": { validate: (value) => ({ value: schema(value as Fields) }) } });
}

const bytesOf = (value: unknown): Buffer<ArrayBuffer> => Buffer.from(JSON.stringify(value));

/** Returns the value that is stored when an update puts `next` in the place of `stored`. */
function updated(codec: KvCodec<unknown>, stored: unknown, next: unknown): unknown {
  return JSON.parse(String(Buffer.from(keepingFields(codec, "k", bytesOf(stored), bytesOf(next)))));
}

const number = (value: unknown): number => z.number().parse(value);

test("a renamed field loses its old name, unless that holds unknown fields", () => {
  const place = z.object({ town: z.string() });
  const codec = codecOf(({ home, address = home }) => ({ address: place.parse(address) }));
  const next = { address: { town: "Basel" } };
  assert.equal(updated(codec, { home: { town: "Bern" } }, next), next);
  const home = { town: "Bern", zip: 3000 };
  assert.equal(updated(codec, { home }, next), { ...next, home });
});

test("an update fails if the unknown fields would change what the codec reads", () => {
  const codec = codecOf(({ state, frozen }) => ({
    frozen: state === undefined ? frozen : state === "frozen",
  }));
  assert.throws(
    () => updated(codec, { state: "open" }, { frozen: true }),
    /fields state;.* If it converts them.*dropUnknown: true/,
  );
});

test("a part that the update removes or replaces takes its unknown fields with it", () => {
  const item = z.object({ n: z.int() });
  const codec = json(z.object({ a: item.optional(), b: item.nullable(), list: z.array(item) }));
  const newer = { n: 1, extra: 1 };
  const next = { b: null, list: [] };
  assert.equal(updated(codec, { a: newer, b: newer, list: [newer] }, next), next);
});

test("an update fails if an object with unknown fields moves, and only then", () => {
  const server = z.object({ host: z.string() });
  const codec = json(z.record(z.string(), z.union([server, z.array(server)])));
  const [a, b] = [{ host: "a" }, { host: "b" }];
  const newer = { ...a, port: 1 };
  assert.throws(() => updated(codec, { one: newer, two: b }, { one: b, two: a }), /fields one\.port;/);
  assert.throws(() => updated(codec, { one: newer }, { renamed: a }), /fields one\.port;/);
  assert.throws(() => updated(codec, { todo: [newer] }, { todo: [], done: [a] }), /fields todo\[\]\.port;/);
  assert.equal(updated(codec, { one: newer, two: b }, { one: a, three: b }), { one: newer, three: b });
});

test("a default that differs each time hides no unknown field", () => {
  let ids = 0;
  const codec = codecOf(({ id = ids++ }) => ({ id }));
  assert.equal(updated(codec, { extra: null }, { id: 7 }), { id: 7, extra: null });
});

test("fields with the names of inherited properties are kept", () => {
  const stored = Buffer.from('{"constructor":1,"__proto__":{"a":2}}');
  assert.is(String(keepingFields(json(z.object({})), "k", stored, bytesOf({}))), String(stored));
});

test("the elements beyond a tuple are kept, and so are those of a list that the codec sorts", () => {
  const pair = codecOf((list) => (list as unknown as number[]).slice(0, 2));
  assert.equal(updated(pair, [1, 2, 3], [1, 2]), [1, 2, 3]);
  assert.throws(() => updated(pair, [1, 2, 3], [5, 2]), /fields \[\];/);
  const items = z.array(z.object({ id: z.int() }));
  const sorted = json(items.transform((list) => list.toSorted((a, b) => a.id - b.id)));
  const stored = [2, 1].map((id) => ({ id, owner: `of ${id}` }));
  assert.equal(updated(sorted, stored, [{ id: 1 }, { id: 2 }]), stored);
});

test("an own codec keeps the digits of an unknown number", () => {
  const codec: KvCodec<number> = {
    toBytes: (n) => JSON.stringify({ n }),
    fromBytes: (bytes) => JSON.parse(String(bytes)).n,
  };
  const kept = keepingFields(codec, "k", Buffer.from('{"n":1,"id":12345678901234567891}'), bytesOf({ n: 2 }));
  assert.is(String(kept), '{"n":2,"id":12345678901234567891}');
});

test("a codec that names the fields itself refuses the update, and can ask a JSON codec for them", () => {
  const inner = json(z.object({ n: z.int() }));
  const codec: KvCodec<{ n: number }> = { ...inner, droppedFields: (bytes) => inner.droppedFields!(bytes) };
  assert.throws(() => updated(codec, { n: 1, extra: 1 }, { n: 2 }), /fields extra;/);
  assert.equal(updated(codec, { n: 1 }, { n: 2 }), { n: 2 });
});

test("a large map or list needs few rewrites, and no unknown field in it is missed", () => {
  let runs = 0;
  const entryOf = ({ n, limit = 0 }: Fields): Fields => ({ n, limit: number(limit) || undefined });
  const codec = codecOf((stored) => {
    runs += 1;
    if (Array.isArray(stored)) return stored.map(entryOf);
    return Object.fromEntries(Object.entries(stored).map(([id, entry]) => [id, entryOf(entry as Fields)]));
  });
  const list: Fields[] = Array.from({ length: 500 }, (_, n) => ({ n, limit: 0 }));
  const known = list.map(({ n }) => ({ n }));
  assert.equal(updated(codec, list, known.slice(1)), known.slice(1));
  list[400]!["hold"] = true;
  assert.throws(() => updated(codec, list, known.slice(1)), /fields \[\]\.hold;/);
  assert.equal(updated(codec, { ...list }, { ...known, added: { n: 0 } }), { ...list, added: { n: 0 } });
  assert.is(runs, 9);
});

test("in a large map, the old name of a field goes where it would hide the update's change", () => {
  const entryOf = ({ old, n }: Fields): Fields => ({ n: number(old ?? n) });
  const codec = codecOf((stored) =>
    Object.fromEntries(Object.entries(stored).map(([id, entry]) => [id, entryOf(entry as Fields)])),
  );
  const mapOf = (entry: Fields): Fields => ({ ...Array.from({ length: 100 }, () => entry) });
  const result = updated(codec, mapOf({ old: 1 }), { ...mapOf({ n: 1 }), 7: { n: 2 } });
  assert.equal(result, { ...mapOf({ n: 1, old: 1 }), 7: { n: 2 } });
});

test("a move fails only if it is unclear which of the deleted values has moved", () => {
  const codec = json(z.object({ n: z.int() }));
  const move = (...deleted: Fields[]): string => {
    const created = new Map<string, Uint8Array>([["new", bytesOf({ n: 1 })]]);
    keepMovedFields(codec, deleted.map(bytesOf), created);
    return String(created.get("new"));
  };
  assert.is(move({ n: 2, owner: "bob" }, { n: 1, owner: "ann" }), '{"n":1,"owner":"ann"}');
  assert.throws(() => move({ n: 1, owner: "ann" }, { n: 1, owner: "bob" }), /several such values/);
});

test.run();
