import { test } from "uvu";
import * as assert from "uvu/assert";
import { json } from "../../../../src/kv/client/keys/codecs.ts";
import { droppedFields } from "../../../../src/kv/client/keys/dropped-fields.ts";
import { Scope } from "../../../../src/kv/client/keys/scope.ts";

type Fields = Record<string, unknown>;

function dropped(stored: unknown, schema: (value: Fields) => unknown): string[] {
  return droppedFields(JSON.stringify(stored), (json) => JSON.stringify(schema(JSON.parse(json))));
}

function objectOf(value: unknown): Fields {
  if (typeof value !== "object") throw new TypeError("not an object");
  return value as Fields;
}

test("a renamed field is not lost, but the unknown fields inside it are", () => {
  const schema = ({ home }: Fields): unknown => ({ address: { city: objectOf(home)["town"] } });
  assert.equal(dropped({ home: { town: "Bern" } }, schema), []);
  assert.equal(dropped({ home: { town: "Bern", zip: 3000 } }, schema), ["home.zip"]);
});

test("a default that differs each time hides no unknown field", () => {
  let id = 0;
  assert.equal(
    dropped({ extra: null }, () => ({ id: id++ })),
    ["extra"],
  );
});

test("a field with the name of an inherited property is found", () => {
  assert.equal(
    dropped(JSON.parse('{"constructor":1,"__proto__":2}'), () => ({})),
    ["constructor", "__proto__"],
  );
});

test("the elements beyond a tuple are found", () => {
  assert.equal(
    dropped({ pair: [1, 2, 3] }, ({ pair }) => ({ pair: (pair as number[]).slice(0, 2) })),
    ["pair[]"],
  );
});

test("a long array needs one probe for each field, and at most ten fields are named", () => {
  let runs = 0;
  const schema = ({ items }: Fields): unknown => {
    runs += 1;
    return { items: (items as Fields[]).map(() => ({})) };
  };
  assert.equal(dropped({ items: Array.from({ length: 1_000 }, () => ({ note: 1 })) }, schema), [
    "items[].note",
  ]);
  assert.is(runs, 2);
  assert.is(dropped({ ...Array.from({ length: 50 }, () => 0) }, () => ({})).length, 10);
});

test("a large map needs a limited number of probes, which still find an unknown field", () => {
  const book: Fields = Object.fromEntries(Array.from({ length: 500 }, (_, at) => [`u${at}`, { note: "" }]));
  book["last"] = { note: "", extra: 1 };
  for (const [name, expectedRuns] of [
    ["book", 10],
    ["renamed", 111],
  ] as const) {
    let runs = 0;
    const schema = (stored: Fields): unknown => {
      runs += 1;
      const entries = Object.entries(objectOf(stored["book"]));
      return {
        [name]: Object.fromEntries(
          entries.map(([id, entry]) => [id, { note: objectOf(entry)["note"] || undefined }]),
        ),
      };
    };
    assert.equal(dropped({ book }, schema), ["book.last.extra"]);
    assert.is(runs, expectedRuns);
  }
});

test("the error for a field that a migration only compares names the option that allows the update", () => {
  const validate = (stored: unknown): { value: Fields } => ({
    value: { frozen: objectOf(stored)["state"] === "frozen" },
  });
  const check = (dropUnknown: boolean): void =>
    new Scope(new Uint8Array(0), json({ "~standard": { validate } }, { dropUnknown })).requireAllFields(
      Buffer.from("k"),
      Buffer.from('{"state":"open"}'),
    );
  assert.throws(() => check(false), /fields state;.* If it converts them.*dropUnknown: true/);
  assert.not.throws(() => check(true));
});

test.run();
