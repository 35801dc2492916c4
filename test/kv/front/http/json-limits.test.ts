import { test } from "uvu";
import * as assert from "uvu/assert";
import { JsonFields } from "../../../../src/kv/front/http/json-fields.ts";
import { KV_OPS_MAX } from "../../../../src/kv/gen/kv.ts";

for (const encoding of ["utf8", "utf16le"] as const) {
  const parse = (text: string): JsonFields =>
    JsonFields.of(Buffer.from(encoding === "utf8" ? text : `\ufeff${text}`, encoding));

  test(`${encoding}: deep or wide JSON is rejected before it is parsed`, () => {
    assert.throws(() => parse("[".repeat(17)), /nested more than 16/);
    assert.throws(() => parse('{"\\\\":'.repeat(17)), /nested more than 16/);
    assert.throws(() => parse(`[${"{},".repeat(10_000)}`), /more than 20000/);
    assert.throws(() => parse(`{${'"k":0,'.repeat(20_000)}`), /more than 20000/);
    assert.throws(() => parse('{"unfinished'), /not valid/);
  });

  test(`${encoding}: a field cannot have two different values in one object`, () => {
    assert.throws(() => parse('{"if": [{"key": "a"}], "else": [], "if": []}'), /"if" is given more/);
    assert.throws(() => parse('{"if": [{}, {"key": "a", "k\\u0065y" : "b"}]}'), /"key" is given more/);
    assert.is(parse('{"a": 1, "b": [{"a": 2}, {"a": "\\"a\\":"}], "a":1 }').integer("a"), 1);
  });

  test(`${encoding}: the largest transaction is accepted, whatever its strings contain`, () => {
    const value = `"${"[{,".repeat(20)}\\`;
    const puts = Array(KV_OPS_MAX).fill({ op: "put", key: "[,", value, lease: "", keepTtl: false });
    const fields = parse(JSON.stringify({ if: puts, else: puts }));
    assert.is(fields.objects("else").at(-1)?.text("value"), value);
  });
}

test.run();
