// test-computes
import { test } from "uvu";
import * as assert from "uvu/assert";
import { CallQueue } from "../../../../src/kv/client/calls/call-queue.ts";
import { BYTES_IN_FLIGHT_MAX } from "../../../../src/kv/client/policy.ts";
import { MemoryBudget, ResponseMemory } from "../../../../src/kv/front/http/memory-budget.ts";
import { Query } from "../../../../src/kv/front/http/query.ts";
import type { ApiRequest } from "../../../../src/kv/front/http/route.ts";
import { WatchReader } from "../../../../src/kv/front/http/watch-reader.ts";
import { WATCH_ROUTES } from "../../../../src/kv/front/http/watches.ts";
import { HTTP_POOL_BYTES } from "../../../../src/kv/front/policy.ts";
import { realClock } from "../../../../src/kv/front/real-ports.ts";
import { SimulatedCluster } from "../../../support/simulated/cluster.ts";
import { withStoppedTime } from "../../../support/stopped-time.ts";
import { turns } from "../../../support/until.ts";

const VALUE_BYTES = 1_000;
const ROOM_BYTES = 4 * VALUE_BYTES;
const WATCHES = 12;

const newMemory = (budget = new MemoryBudget(realClock), caller = "ann") =>
  new ResponseMemory(budget, caller);

for (const [name, options, expected] of [
  ["new changes", {}, ["changes 1"]],
  ["past changes", { from: 1 }, ["ready 0", "changes 1"]],
  ["the state", { withState: true }, ["state 1", "ready 0"]],
] as const) {
  test(`watches of ${name} hold a bounded number of pages while they wait for CPU time, and miss nothing`, async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.elect();
    const kv = cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
    const steps: (() => void)[] = [];
    const request = {
      kv,
      watchPages: new CallQueue({ nowMs: () => 0, after: () => () => {} }),
      memory: newMemory(),
      beginWait: () => new AbortController().signal,
      compute: <Result>(work: () => Result) => new Promise<void>((resolve) => steps.push(resolve)).then(work),
    };
    request.watchPages.tryAdmit(BYTES_IN_FLIGHT_MAX - ROOM_BYTES);
    let encodedInRound = 0;
    const readers = Array.from(
      { length: WATCHES },
      () =>
        new WatchReader(request, { key: "k", ...options }, (batches) => {
          encodedInRound += batches.flatMap(({ changes }) => changes).length;
          return batches.map(({ kind, changes }) => `${kind} ${changes.length}`);
        }),
    );
    const readAll = async (): Promise<string[][]> => {
      const results: string[][] = [];
      for (const reader of readers) void reader.next().then((result) => results.push(result));
      while (results.length < WATCHES) {
        encodedInRound = 0;
        for (const step of steps.splice(0)) step();
        await cluster.advance(200);
        assert.ok(encodedInRound * VALUE_BYTES <= ROOM_BYTES, `${encodedInRound} pages were held`);
      }
      return results;
    };
    if (name === "new changes") await readAll();
    await cluster.complete(kv.put("k", Buffer.alloc(VALUE_BYTES)), "written");
    assert.equal(await readAll(), Array(WATCHES).fill(expected));
    kv.close();
  });
}

test("the watches of all callers share the server's memory, and read their pages again when there is room", () =>
  withStoppedTime(async () => {
    const cluster = await SimulatedCluster.start();
    await cluster.elect();
    const kv = cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
    const budget = new MemoryBudget(realClock);
    const unread = newMemory(budget);
    unread.tryHold(2 * HTTP_POOL_BYTES);
    await cluster.complete(kv.put("k", Buffer.alloc(20_000)), "written");
    const request = {
      kv,
      watchPages: new CallQueue({ nowMs: () => 0, after: () => () => {} }),
      memory: newMemory(budget, "bob"),
      beginWait: () => new AbortController().signal,
      compute: async <Result>(work: () => Result) => work(),
    };
    const encoded: string[] = [];
    const reader = new WatchReader(request, { key: "k", withState: true }, (batches) => {
      encoded.push(...batches.map(({ kind }) => kind));
      return batches;
    });
    const page = reader.next();
    await cluster.advance(1_000);
    assert.equal([encoded, request.memory.bytes], [[], 0]);
    unread.end();
    await turns();
    await cluster.complete(page, "the page is read again");
    assert.equal(encoded, ["state", "ready"]);
    kv.close();
  }));

function answer(
  kv: object,
  routePath: string,
  search: string,
  watchPages = new CallQueue({ nowMs: () => 0, after: () => () => {} }),
) {
  const route = WATCH_ROUTES.find(({ path }) => path === routePath)!;
  const request: Partial<Omit<ApiRequest, "kv">> & { kv: typeof kv } = {
    kv,
    watchPages,
    memory: newMemory(),
    query: new Query(search, route.parameters),
    headers: {},
    timeoutMs: 1_000,
    beginWait: () => new AbortController().signal,
    compute: async (work) => work(),
  };
  return route.answer(request as unknown as ApiRequest);
}

test("a stream that waits its turn for longer than the request timeout is not refused", () =>
  withStoppedTime(async (pass) => {
    const cluster = await SimulatedCluster.start();
    await cluster.elect();
    const kv = cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
    const watchPages = new CallQueue({ nowMs: () => 0, after: () => () => {} });
    watchPages.tryAdmit(BYTES_IN_FLIGHT_MAX);
    const reply = answer(kv, "events", "state", watchPages);
    await cluster.advance(500);
    pass(2_000);
    watchPages.release(BYTES_IN_FLIGHT_MAX);
    const { events } = await cluster.complete(reply, "the stream starts");
    assert.match(String(await events!()), "event: ready");
    kv.close();
  }));

test("a poll of a quiet key returns a position after the writes to other keys", () =>
  withStoppedTime(async (pass) => {
    const cluster = await SimulatedCluster.start();
    await cluster.elect();
    const kv = cluster.kvClient(cluster.random, { servers: cluster.servers.map(({ address }) => address) });
    const reply = answer(kv, "watch", "key=quiet&waitMs=5000");
    await cluster.advance(500);
    const { revision } = await cluster.complete(kv.put("other", ""), "written");
    await cluster.advance(4_400);
    pass(5_000);
    assert.match(String((await reply).body), `:${revision}"`);
    kv.close();
  }));

test.run();
