import type { IncomingHttpHeaders } from "node:http";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { etagOf, Preconditions } from "../../../../src/kv/front/http/preconditions.ts";
import { KV_BRANCHES_MAX, KvRelation } from "../../../../src/kv/gen/kv.ts";
import { isProblem } from "../../native/support/problems.ts";

const KEY = Buffer.from("key");
const ABSENT = 0;

/** Returns the revisions of the key, out of ABSENT, 1, 2 and 3, at which a write would be applied. */
function writableAt(headers: IncomingHttpHeaders): number[] {
  const branches = new Preconditions(headers).checks(KEY);
  return [ABSENT, 1, 2, 3].filter((revision) =>
    branches.some((checks) =>
      checks.every(({ relation, number }) =>
        relation === KvRelation.KV_EQUAL ? revision === number : revision !== number,
      ),
    ),
  );
}

test("a request without conditional headers always applies", () => {
  assert.ok(new Preconditions({}).areNone);
  assert.not(new Preconditions({ "if-none-match": "*" }).areNone);
  assert.equal(writableAt({}), [ABSENT, 1, 2, 3]);
});

test("RFC 9110 §13.1.1: If-Match requires a listed revision, or any revision for *", () => {
  assert.equal(writableAt({ "if-match": etagOf(2) }), [2]);
  assert.equal(writableAt({ "if-match": '"1", W/"2", "3"' }), [1, 3]);
  assert.equal(writableAt({ "if-match": "*" }), [1, 2, 3]);
});

test("RFC 9110 §13.1.2: If-None-Match excludes listed revisions, including weak tags", () => {
  assert.equal(writableAt({ "if-none-match": '"1", W/"3"' }), [ABSENT, 2]);
  assert.equal(writableAt({ "if-none-match": "*" }), [ABSENT]);
});

test("a write with both headers must satisfy both", () => {
  assert.equal(writableAt({ "if-match": '"1", "2"', "if-none-match": '"2"' }), [1]);
  assert.equal(writableAt({ "if-match": "*", "if-none-match": "*" }), []);
});

test("a revision is accepted without quotes, which shells remove", () => {
  assert.equal(writableAt({ "if-match": "2" }), [2]);
});

test("If-Match fails for a tag that no key can have", () => {
  for (const tag of ['"0"', '"01"', '"abc"', '""', `"${2 ** 53}"`])
    assert.throws(() => writableAt({ "if-match": tag }), isProblem(412));
});

test("malformed tags and too many tags are a bad request", () => {
  const repeated = (count: number): string => Array(count).fill('"1"').join();
  assert.equal(writableAt({ "if-match": repeated(KV_BRANCHES_MAX) }), [1]);
  for (const tags of ["", "abc", '"1', '*, "1"', repeated(KV_BRANCHES_MAX + 1)])
    assert.throws(() => writableAt({ "if-match": tags }), isProblem(400, "If-Match"));
});

test("RFC 9110 §13.2.2: a read evaluates If-Match before If-None-Match", () => {
  const conditions = new Preconditions({ "if-match": '"1", "2"', "if-none-match": '"2", "3"' });
  assert.is(conditions.isNotModified(1), false);
  assert.is(conditions.isNotModified(2), true);
  assert.throws(() => conditions.isNotModified(3), isProblem(412));
});

test.run();
