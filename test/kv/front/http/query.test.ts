import { test } from "uvu";
import * as assert from "uvu/assert";
import { percentDecoded, percentEncoded, Query } from "../../../../src/kv/front/http/query.ts";
import { isProblem } from "../../native/support/problems.ts";

const parse = (text: string): Query => new Query(text, ["prefix", "limit", "values"]);

test("percent-encoding preserves every byte, and leaves no slash or dot in a path segment", () => {
  const bytes = Buffer.from(Array.from({ length: 256 }, (_, byte) => byte));
  const encoded = percentEncoded(bytes);
  assert.match(encoded, /^[\w~%-]+$/);
  assert.equal(percentDecoded(encoded), bytes);
});

test("escapes are decoded once, in upper or lower case", () => {
  assert.is(percentDecoded("%2541%2f%2F").toString(), "%41//");
});

test("an incomplete escape is a bad request", () => {
  for (const text of ["%", "a%4", "%zz", "%%41"]) assert.throws(() => percentDecoded(text), isProblem(400));
});

test("a plus sign is a space in a query, but not in a path", () => {
  assert.is(parse("prefix=a+b%2B").text("prefix"), "a b+");
  assert.is(percentDecoded("a+b").toString(), "a+b");
});

test("a value may be empty, binary, or contain equals signs", () => {
  assert.is(parse("").text("prefix"), undefined);
  assert.is(parse("prefix=").text("prefix"), "");
  assert.is(parse("prefix=a=b=").text("prefix"), "a=b=");
  assert.equal(parse("prefix=%ff%00").bytes("prefix"), Buffer.of(255, 0));
});

test("unknown and repeated parameters are rejected by name", () => {
  assert.throws(() => parse("prefx=a"), isProblem(400, "prefx"));
  assert.throws(() => parse("limit=1&limit=1"), isProblem(400, "limit"));
});

test("extra ampersands are ignored", () => {
  assert.is(parse("&prefix=a&&limit=1&").text("limit"), "1");
});

test("a flag is true, false, 1, 0 or just its name", () => {
  for (const text of ["values", "values=true", "values=1"]) assert.is(parse(text).flag("values"), true);
  for (const text of ["values=false", "values=0"]) assert.is(parse(text).flag("values", true), false);
  assert.is(parse("").flag("values"), false);
  assert.is(parse("").flag("values", true), true);
  assert.throws(() => parse("values=no").flag("values"), isProblem(400, "values"));
});

test("an integer must be decimal and within its bounds", () => {
  assert.is(parse("").integer("limit", 1, 10), undefined);
  for (const limit of [1, 10]) assert.is(parse(`limit=${limit}`).integer("limit", 1, 10), limit);
  for (const text of ["", "0", "11", "-1", "1.0", "1e1", "0x1", "+1"])
    assert.throws(() => parse(`limit=${text}`).integer("limit", 1, 10), isProblem(400, "limit"));
  assert.throws(() => parse(`limit=${2 ** 53}`).integer("limit", 1), isProblem(400, "limit"));
});

test.run();
