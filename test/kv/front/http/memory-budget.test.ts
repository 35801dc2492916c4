import type { IncomingHttpHeaders, IncomingMessage } from "node:http";
import { PassThrough } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { exceededJsonLimitAtStart } from "../../../../src/kv/front/http/json-limits.ts";
import { MemoryBudget, ResponseMemory } from "../../../../src/kv/front/http/memory-budget.ts";
import { type BodyHooks, RequestBody } from "../../../../src/kv/front/http/request-body.ts";
import {
  HTTP_QUEUE_STALLED_CHECKS,
  HTTP_READER_STALLED_CHECKS,
  HTTP_ROOM_WAIT_MS,
  JSON_BYTES,
  UPLOAD_CHECK_MS,
  UPLOAD_STALLED_CHECKS,
} from "../../../../src/kv/front/policy.ts";
import { realClock } from "../../../../src/kv/front/real-ports.ts";
import { MemoryAccount } from "../../../../src/kv/platform/memory-account.ts";
import { memoryPlan } from "../../../../src/kv/platform/memory-plan.ts";
import { withStoppedTime } from "../../../support/stopped-time.ts";
import { turns, until } from "../../../support/until.ts";
import { isProblem } from "../../native/support/problems.ts";

const MIB = 1 << 20;
const CALLER = "ann";
const SHARE_BYTES = 64 * MIB;
const SMALL_BYTES = 16 << 10;
const LIMIT_BYTES = 4 * SMALL_BYTES;
const CHUNKED = { "transfer-encoding": "chunked" };
const LARGE = { "content-length": `${MIB}` };

const plentiful = (): MemoryBudget => new MemoryBudget(realClock);

/** Returns a budget whose share is at its guarantee. */
function scarce(): MemoryBudget {
  const account = new MemoryAccount(memoryPlan(512 * MIB, "native"), () => 0);
  const budget = plentiful();
  budget.chargeTo(account);
  account.open("state", () => account.plan.commonBytes);
  account.check();
  return budget;
}

function holding(budget: MemoryBudget, bytes: number, caller = CALLER): ResponseMemory {
  const response = new ResponseMemory(budget, caller);
  assert.ok(response.tryHold(bytes), `${bytes} bytes do not fit`);
  return response;
}

const fits = (budget: MemoryBudget, bytes: number, caller = CALLER): boolean =>
  new ResponseMemory(budget, caller).tryHold(bytes);

/** Runs a test with a function that lets a number of the budget's checks pass. */
const withChecks = (use: (check: (count: number) => void) => Promise<void>) => () =>
  withStoppedTime((pass) =>
    use((count) => {
      for (let done = 0; done < count; done++) pass(UPLOAD_CHECK_MS);
    }),
  );

function begin(
  budget: MemoryBudget,
  headers: IncomingHttpHeaders,
  limitBytes: number,
  hooks: BodyHooks = {},
) {
  const stream = Object.assign(new PassThrough(), { headers });
  const connection = { name: CALLER, timesOwnUpload: false };
  const body = new RequestBody(
    budget,
    { connection, message: stream as unknown as IncomingMessage },
    limitBytes,
    hooks,
  );
  return { stream, connection, body, outcome: body.read().then(String, (error: unknown) => error) };
}

/** Sends a request body, and returns the body that was read or the error. */
async function upload(
  budget: MemoryBudget,
  headers: IncomingHttpHeaders,
  chunks: readonly string[],
  lastEvent: "end" | "close" = "end",
): Promise<unknown> {
  try {
    const { stream, outcome } = begin(budget, headers, LIMIT_BYTES);
    for (const chunk of chunks) stream.emit("data", Buffer.from(chunk));
    stream.emit(lastEvent);
    stream.emit("close");
    return await outcome;
  } catch (error) {
    return error;
  }
}

test("an exhausted budget accepts only small replies until memory is released", () => {
  const budget = plentiful();
  const heavy = holding(budget, SHARE_BYTES);
  assert.not(fits(budget, SMALL_BYTES + 1));
  assert.ok(fits(budget, SMALL_BYTES));
  heavy.end();
  assert.is(budget.use.used, SMALL_BYTES);
});

test("a caller that has used up its share leaves room for the large bodies and replies of others", async () => {
  const budget = plentiful();
  holding(budget, SHARE_BYTES, "heavy");
  assert.not(fits(budget, MIB, "heavy"));
  assert.ok(fits(budget, MIB));
  assert.is(await upload(budget, CHUNKED, ["x".repeat(LIMIT_BYTES)]), "x".repeat(LIMIT_BYTES));
});

test("a body is assembled from its chunks and stays reserved", async () => {
  for (const headers of [CHUNKED, { "content-length": "6" }]) {
    const budget = plentiful();
    assert.is(await upload(budget, headers, ["abc", "d", "ef"]), "abcdef");
    assert.is(budget.use.used, 6);
  }
});

test("a body may be empty, or exactly as large as the limit", async () => {
  const largest = "x".repeat(LIMIT_BYTES);
  assert.is(await upload(plentiful(), CHUNKED, []), "");
  assert.is(await upload(plentiful(), CHUNKED, [largest]), largest);
});

test("an oversized body is rejected and its memory is released", async () => {
  const budget = plentiful();
  assert.ok(isProblem(413)(await upload(budget, { "content-length": `${LIMIT_BYTES + 1}` }, [])));
  assert.ok(isProblem(413)(await upload(budget, CHUNKED, ["x".repeat(LIMIT_BYTES), "y", "z"])));
  assert.is(budget.use.used, 0);
});

test("an interrupted body is rejected and its memory is released", async () => {
  const budget = plentiful();
  assert.ok(isProblem(400)(await upload(budget, CHUNKED, ["abc"], "close")));
  assert.is(budget.use.used, 0);
});

test("compressed and partial bodies are rejected", async () => {
  const sendWith = (header: IncomingHttpHeaders) => upload(plentiful(), { ...CHUNKED, ...header }, ["abc"]);
  assert.ok(isProblem(501)(await sendWith({ "transfer-encoding": "gzip, chunked" })));
  assert.ok(isProblem(415)(await sendWith({ "content-encoding": "gzip" })));
  assert.ok(isProblem(400)(await sendWith({ "content-range": "bytes 0-2/9" })));
});

test("a body that starts with too deeply nested JSON is rejected without being kept", async () => {
  const budget = plentiful();
  const { stream, outcome } = begin(budget, CHUNKED, LIMIT_BYTES, {
    findEarlyProblem: exceededJsonLimitAtStart,
  });
  for (const chunk of ["[".repeat(17), "]".repeat(17)]) stream.emit("data", Buffer.from(chunk));
  assert.is(budget.use.used, 0);
  stream.emit("end");
  assert.ok(isProblem(400)(await outcome));
});

test("the largest body and the largest response fit into the guarantee, one at a time", async () => {
  const budget = scarce();
  const { stream, outcome } = begin(budget, { "content-length": `${JSON_BYTES}` }, JSON_BYTES);
  stream.end(Buffer.alloc(JSON_BYTES, "x"));
  assert.is(String(await outcome).length, JSON_BYTES);
  assert.ok(fits(budget, 12 * MIB));
  assert.not(fits(budget, MIB, "bob"));
});

for (const [name, headers] of Object.entries({ "with a length": LARGE, "in chunks": CHUNKED })) {
  test(
    `a large body ${name} waits unread and without 100 Continue, while small bodies pass`,
    withChecks(async () => {
      const budget = scarce();
      const first = begin(budget, LARGE, MIB);
      let isAccepted = false;
      const second = begin(budget, headers, MIB, { onAccepted: () => (isAccepted = true) });
      second.stream.end(Buffer.alloc(MIB));
      first.stream.end(Buffer.alloc(MIB));
      await first.outcome;
      await turns();
      assert.equal([isAccepted, second.body.bytes, second.connection.timesOwnUpload], [false, 0, true]);
      assert.is(await upload(budget, CHUNKED, ["abc"]), "abc");
      first.body.release();
      assert.is(String(await second.outcome).length, MIB);
      assert.equal([isAccepted, second.connection.timesOwnUpload], [true, false]);
    }),
  );
}

test("a body that finds no room in time is refused", () =>
  withStoppedTime(async (pass) => {
    const budget = scarce();
    begin(budget, LARGE, MIB);
    const { outcome } = begin(budget, LARGE, MIB);
    pass(HTTP_ROOM_WAIT_MS);
    assert.ok(isProblem(503)(await outcome));
  }));

test("a body that has waited for room gets 90 seconds in all", () =>
  withStoppedTime(async (pass) => {
    const budget = scarce();
    const first = begin(budget, LARGE, MIB);
    const { outcome } = begin(budget, LARGE, MIB);
    first.stream.end(Buffer.alloc(MIB));
    await first.outcome;
    first.body.release();
    pass(HTTP_ROOM_WAIT_MS);
    pass(90_000 - HTTP_ROOM_WAIT_MS - 1);
    assert.is(await Promise.race([outcome, turns().then(() => "open")]), "open");
    pass(1);
    assert.ok(isProblem(408)(await outcome));
  }));

test(
  "stalled uploads lose their room, and their data once they fill the pool",
  withChecks(async (check) => {
    const budget = scarce();
    const stalled = Array.from({ length: 5 }, () => begin(budget, LARGE, MIB));
    for (const { stream } of stalled) stream.write(Buffer.alloc(MIB - 1));
    // The room of a stalled upload goes to the newest one.
    for (const { stream } of [stalled[0]!, ...stalled.slice(1).reverse()]) {
      await until(() => stream.readableLength + stream.writableLength === 0, "the upload is read");
      check(3 * UPLOAD_STALLED_CHECKS);
    }
    assert.ok(budget.use.used <= budget.use.limit!);
    assert.is(budget.use.refusals, 3);
    const { stream, outcome } = begin(budget, LARGE, MIB);
    stream.end(Buffer.alloc(MIB));
    assert.is(String(await outcome).length, MIB);
  }),
);

test(
  "a response waits for room as long as other clients read, and later responses do not overtake it",
  withChecks(async (check) => {
    const budget = scarce();
    const reader = holding(budget, MIB);
    const waiter = new ResponseMemory(budget, CALLER);
    const waiting = waiter.waitFor(MIB);
    assert.not(new ResponseMemory(budget, "bob").tryHoldInTurn(SMALL_BYTES + 1));
    // The server itself is slow to produce the first response.
    check(2 * HTTP_QUEUE_STALLED_CHECKS);
    void reader.whileSending(new Promise(() => {}), () => assert.unreachable("a healthy reader was closed"));
    for (let round = 0; round < 5; round++) {
      check(HTTP_READER_STALLED_CHECKS - 1);
      reader.noteProgress();
    }
    reader.end();
    await waiting;
    assert.is(waiter.bytes, MIB);
  }),
);

test(
  "a client that does not read is closed for a waiting response, but only while memory is short",
  withChecks(async (check) => {
    for (const [budget, isShort] of [
      [scarce(), true],
      [plentiful(), false],
    ] as const) {
      const stalled = holding(budget, SHARE_BYTES);
      void stalled.whileSending(new Promise(() => {}), () => stalled.end());
      const outcome = new ResponseMemory(budget, CALLER).waitFor(MIB).catch((error: unknown) => error);
      check(HTTP_QUEUE_STALLED_CHECKS);
      assert.is(isProblem(503)(await outcome), !isShort);
      assert.is(stalled.bytes === 0, isShort);
    }
  }),
);

test.run();
