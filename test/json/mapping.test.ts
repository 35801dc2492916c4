// test-computes

import { test } from "uvu";
import * as assert from "uvu/assert";
import { type Json, JsonPathError, Schema } from "../../src/json/index.ts";
import { Names } from "../../src/rpcgen/emit/names.ts";
import { namedTypes } from "../../src/rpcgen/resolve/model.ts";
import { decodeXdr, encodeXdr } from "../../src/xdr/index.ts";
import { fileCodec } from "../rpcgen/golden/rfc4506.ts";
import { ReferenceXdr } from "../rpcgen/reference-xdr.ts";
import { modelOf, readGolden } from "../rpcgen/support.ts";
import fc from "../support/fast-check.ts";
import { firstSeed } from "../support/seeds.ts";

const hex = (bytes: Uint8Array) => Buffer.from(bytes).toString("hex");
const seed = firstSeed(1);

for (const file of ["zoo.x", "rfc4506.x", "rfc5531.x", "names.x", "order.x", "comments.x", "included.x"])
  test(`${file}: bytes to JSON text and back is the identity, and so is the other way; templates encode`, async () => {
    const model = modelOf(readGolden(file));
    const reference = new ReferenceXdr(new Names(model), "bigint");
    for (const showText of [false, true]) {
      const schema = new Schema(readGolden(file), { showText });
      for (const type of namedTypes(model)) {
        const codec = schema.type(type.name);
        assert.equal(decodeXdr(codec, encodeXdr(codec, codec.template())), codec.template());
        const property = fc.property(reference.arbitrary(type), (value) => {
          const bytes = reference.encode(type, value);
          const json = decodeXdr(codec, bytes);
          const text = Buffer.from(JSON.stringify(json)).toString();
          assert.equal(JSON.parse(text), json);
          assert.is(hex(encodeXdr(codec, JSON.parse(text))), hex(bytes), `${type.name}: ${text}`);
        });
        await fc.assert(property, { numRuns: 25, seed });
      }
    }
  });

const SCHEMA = new Schema(`
  typedef hyper big; typedef unsigned hyper ubig; typedef float single; typedef double real;
  typedef opaque blob<4>; typedef string text<>; typedef int *maybe; typedef maybe *twice;
  enum color { RED = 1, GREEN = 2, VERDE = 2, BLUE = 3 };
  union paint switch (color c) { case RED: int amount; case GREEN: void; };
  struct entry { text name; entry *next; }; typedef entry *entries;
  struct tree { tree *left; int n; };
  program P { version V { entries LIST(entries, big) = 1; } = 1; } = 0x20000001;`);

test("the table of the manual", () => {
  for (const [type, bytes, json] of [
    ["big", "8000000000000000", "-9223372036854775808"],
    ["big", "ffffffffffffffff", "-1"],
    ["ubig", "0020000000000001", "9007199254740993"],
    ["single", "3dcccccd", 0.1],
    ["single", "80000000", "-0"],
    ["single", "7fc00000", "NaN"],
    ["real", "fff0000000000000", "-Infinity"],
    ["real", "7ff0000000000001", "NaN(7ff0000000000001)"],
    ["blob", "00000002cafe0000", "cafe"],
    ["text", "00000002c3a40000", "ä"],
    ["text", "00000001e4000000", { hex: "e4" }],
    ["color", "00000002", "GREEN"],
    ["paint", "0000000100000007", { c: "RED", amount: 7 }],
    ["maybe", "00000000", null],
    ["twice", "0000000100000000", { value: null }],
    ["entries", "00000000", []],
    ["entries", "000000010000000000000000", [{ name: "" }]],
  ] satisfies [string, string, Json][]) {
    assert.equal(decodeXdr(SCHEMA.type(type), Buffer.from(bytes, "hex")), json);
    assert.is(hex(encodeXdr(SCHEMA.type(type), json)), bytes);
  }
  assert.is(hex(encodeXdr(SCHEMA.type("blob"), { text: "hi" })), "0000000268690000");
  assert.is(hex(encodeXdr(SCHEMA.type("paint"), { c: "VERDE" })), "00000002");
  assert.is(decodeXdr(SCHEMA.type("color"), Buffer.from("00000009", "hex"), { allowUnknownEnums: true }), 9);
});

test("a list of 1,000,000 nodes takes no stack, and what nests too deep is an error", () => {
  const codec = SCHEMA.type("entries");
  const list = decodeXdr(codec, encodeXdr(codec, new Array(1_000_000).fill({ name: "a" }))) as Json[];
  assert.equal([list.length, list.at(-1)], [1_000_000, { name: "a" }]);
  let deep: Json = null;
  for (let n = 0; n < 100_000; n++) deep = { left: deep, n };
  assert.throws(() => encodeXdr(SCHEMA.type("tree"), deep), /nested deeper/);
  assert.throws(
    () => decodeXdr(SCHEMA.type("tree"), Buffer.from("00000001".repeat(100_000), "hex")),
    /nested deeper/,
  );
});

test("errors name the path, what was expected, and the offset", () => {
  const { args } = SCHEMA.procedure("LIST");
  for (const [codec, json, message] of [
    [
      args,
      [[{ name: "a" }, { name: 5 }], "1"],
      'args[0][1].name: expected a string, or {"hex": "…"}, found 5',
    ],
    [args, [[{ nam: "a" }], "1"], 'args[0][0]: there is no field "nam"; expected name'],
    [
      args,
      [[], 2 ** 53],
      'args[1]: expected a whole number in quotes, as in "12", found a number beyond 2^53 - 1',
    ],
    [SCHEMA.type("paint"), { c: "red" }, 'paint.c: expected one of RED, GREEN, VERDE, BLUE, found "red"'],
    [SCHEMA.type("paint"), { c: "BLUE" }, 'paint: there is no arm for c "BLUE"'],
    [SCHEMA.type("paint"), { c: "RED" }, "paint.amount: expected a whole number, found nothing"],
    [SCHEMA.type("blob"), { text: "hello" }, "blob: length 5 exceeds 4"],
    [SCHEMA.type("single"), 1e300, "single: expected a number that fits a float"],
  ] as const)
    assert.throws(
      () => encodeXdr(codec, json),
      (error: Error) => error.message.startsWith(message),
      message,
    );
  assert.throws(
    () => decodeXdr(args, Buffer.from("00000001000000000000000100000009", "hex")),
    (error: unknown) =>
      error instanceof JsonPathError && error.field === "args[0][1].name" && error.offset === 12,
  );
});

test("values of generated code become JSON, and come back", () => {
  const codec = new Schema(readGolden("rfc4506.x")).type("file");
  const json = { filename: "a", type: { kind: "EXEC", interpretor: "lisp" }, owner: "john", data: "28" };
  const file = codec.fromJson(fileCodec, json);
  assert.is(file.type.kind, 2);
  assert.equal(codec.toJson(fileCodec, file), json);
});

test("a template ends, also of types that all point to each other", () => {
  const fields = Array.from({ length: 20 }, (_, at) => `m${at} *p${at};`).join(" ");
  const schema = new Schema(
    `${Array.from({ length: 20 }, (_, at) => `struct m${at} { ${fields} int n; };`).join("")} typedef opaque big[4000000000];`,
  );
  assert.ok(encodeXdr(schema.type("m0"), schema.type("m0").template()).length < 10_000);
  assert.throws(() => schema.type("big").template(), /too large/);
});

test("void is null in JSON, and takes no bytes", () => {
  const schema = new Schema("program P { version V { void PING(void) = 0; } = 1; } = 0x20000001;");
  const { args, result } = schema.procedure("PING");
  assert.is(encodeXdr(args, null).length, 0);
  assert.is(decodeXdr(result, new Uint8Array(0)), null);
});

test("the error for an unknown procedure lists each similar name once, or else all names", () => {
  const schema = new Schema(`program P {
    version V1 { int GET(void) = 1; int PUT(int) = 2; } = 1;
    version V2 { int GET(void) = 1; } = 2;
  } = 0x20000001;`);
  assert.throws(() => schema.procedure("get"), /there is no procedure get; there are GET$/);
  assert.throws(() => schema.procedure("LIST"), /there is no procedure LIST; there are GET(,| and) PUT$/);
});

test.run();
