import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { exceededJsonLimitAtStart } from "../../../../src/kv/front/http/json-limits.ts";
import { MemoryBudget } from "../../../../src/kv/front/http/memory-budget.ts";
import { isProblem } from "../../native/support/problems.ts";

const CALLER = "ann";
const SHARE_BYTES = 64 << 20;
const SMALL_BYTES = 16 << 10;
const LIMIT_BYTES = 4 * SMALL_BYTES;
const CHUNKED = { "transfer-encoding": "chunked" };

/** Sends a request body, and returns the body that was read or the error. */
function upload(
  budget: MemoryBudget,
  headers: IncomingHttpHeaders,
  chunks: readonly string[],
  lastEvent: "end" | "close" = "end",
): Promise<unknown> {
  const request = Object.assign(new PassThrough(), { headers });
  const body = budget.readBody(CALLER, request as unknown as IncomingMessage, LIMIT_BYTES);
  for (const chunk of chunks) request.emit("data", Buffer.from(chunk));
  request.emit(lastEvent);
  request.emit("close");
  return Promise.resolve(body).then(String, (error: unknown) => error);
}

function assertReserved(budget: MemoryBudget, bytes: number): void {
  assert.not(budget.take(CALLER, SHARE_BYTES - bytes + 1), "too little memory is reserved");
  assert.ok(budget.take(CALLER, SHARE_BYTES - bytes), "too much memory is reserved");
}

test("an exhausted budget accepts only small replies until memory is released", () => {
  const budget = new MemoryBudget();
  assert.ok(budget.take(CALLER, SHARE_BYTES));
  assert.not(budget.take(CALLER, SMALL_BYTES + 1));
  assert.ok(budget.take(CALLER, SMALL_BYTES));
  budget.release(CALLER, SHARE_BYTES);
  assertReserved(budget, SMALL_BYTES);
});

test("a body is assembled from its chunks and stays reserved", async () => {
  for (const headers of [CHUNKED, { "content-length": "5" }]) {
    const budget = new MemoryBudget();
    assert.is(await upload(budget, headers, ["abc", "d", "e"]), "abcde");
    assertReserved(budget, 5);
  }
});

test("a body may be absent, or exactly as large as the limit", async () => {
  const largest = "x".repeat(LIMIT_BYTES);
  assert.is(await upload(new MemoryBudget(), {}, []), "");
  assert.is(await upload(new MemoryBudget(), CHUNKED, [largest]), largest);
});

test("an oversized body is rejected and its memory is released", async () => {
  const budget = new MemoryBudget();
  assert.ok(isProblem(413)(await upload(budget, { "content-length": `${LIMIT_BYTES + 1}` }, [])));
  assert.ok(isProblem(413)(await upload(budget, CHUNKED, ["x".repeat(LIMIT_BYTES), "y", "z"])));
  assertReserved(budget, 0);
});

test("an interrupted body is rejected and its memory is released", async () => {
  const budget = new MemoryBudget();
  assert.ok(isProblem(400)(await upload(budget, CHUNKED, ["abc"], "close")));
  assertReserved(budget, 0);
});

test("compressed and partial bodies are rejected", async () => {
  const sendWith = (header: IncomingHttpHeaders) =>
    upload(new MemoryBudget(), { ...CHUNKED, ...header }, ["abc"]);
  assert.ok(isProblem(501)(await sendWith({ "transfer-encoding": "gzip, chunked" })));
  assert.ok(isProblem(415)(await sendWith({ "content-encoding": "gzip" })));
  assert.ok(isProblem(400)(await sendWith({ "content-range": "bytes 0-2/9" })));
});

test("an exhausted budget rejects a large body but accepts a small body", async () => {
  const budget = new MemoryBudget();
  budget.take(CALLER, SHARE_BYTES);
  assert.ok(isProblem(503)(await upload(budget, CHUNKED, ["x".repeat(SMALL_BYTES + 1)])));
  assert.is(await upload(budget, CHUNKED, ["abc"]), "abc");
  budget.release(CALLER, SHARE_BYTES);
  assertReserved(budget, 3);
});

test("a caller that has used up its share leaves room for the large bodies and replies of others", async () => {
  const budget = new MemoryBudget();
  assert.ok(budget.take("heavy", SHARE_BYTES));
  assert.not(budget.take("heavy", 1 << 20));
  assert.ok(budget.take(CALLER, 1 << 20));
  assert.is(await upload(budget, CHUNKED, ["x".repeat(LIMIT_BYTES)]), "x".repeat(LIMIT_BYTES));
});

test("a body that starts with too deeply nested JSON is rejected without being kept", async () => {
  const budget = new MemoryBudget();
  const request = Object.assign(new PassThrough(), { headers: CHUNKED });
  const hooks = { findEarlyProblem: exceededJsonLimitAtStart };
  const body = budget.readBody(CALLER, request as unknown as IncomingMessage, LIMIT_BYTES, hooks);
  for (const chunk of ["[".repeat(17), "]".repeat(17)]) request.emit("data", Buffer.from(chunk));
  assertReserved(budget, 0);
  request.emit("end");
  assert.ok(isProblem(400)(await Promise.resolve(body).catch((error: unknown) => error)));
});

test.run();
