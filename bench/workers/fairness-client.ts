/** A client of bench/fairness.ts. Its arguments are the servers (or a URL, for the JSON load) and a `Job`. */
import { once } from "node:events";
import { request } from "node:http";
import { setTimeout as pause } from "node:timers/promises";
import { KV_SPANS_MAX, KV_STATUS, KV_WATCH, KvStatus } from "../../src/kv/gen/kv.ts";
import { KvClient } from "../../src/kv/index.ts";
import { parseAddress, RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import type { Job, JobResult } from "../harness/fairness-client.ts";

const QUIET_INTERVAL_MS = 10;
const QUIET_TTL_MS = 5_000;
const WAITER_TTL_MS = 60_000;
const RETRY_PAUSE_MS = 100;
const WATCH_WAIT_MS = 4_000;
const WATCHED_WRITE_PAUSE_MS = 500;
const JSON_DEPTH = 2_600_000;

type Operation = () => Promise<unknown>;

const target = process.argv[2]!;
const servers = target.split(",");
const {
  kind,
  concurrency = 1,
  keys = 0,
  valueBytes = 0,
  watchedRanges = 0,
}: Job = JSON.parse(process.argv[3]!);
const value = Buffer.alloc(valueBytes, "v");
const counts = { completed: 0, failed: 0 };

function keyOf(prefix: string, number: number): string {
  return `${prefix}/${String(number).padStart(8, "0")}`;
}

async function waitForStart(): Promise<void> {
  console.log("ready");
  await once(process.stdin, "data");
}

async function attempt(operation: Operation): Promise<boolean> {
  try {
    await operation();
    counts.completed += 1;
    return true;
  } catch {
    counts.failed += 1;
    return false;
  }
}

async function repeat(operation: Operation): Promise<never> {
  for (;;) if (!(await attempt(operation))) await pause(RETRY_PAUSE_MS);
}

function connect(server: string): RpcClient {
  return new RpcClient(tcpTransport(parseAddress(server)));
}

async function highestTerm(): Promise<number> {
  const replies = await Promise.allSettled(
    servers.map((server) => connect(server).call(KV_STATUS, undefined)),
  );
  return Math.max(...replies.map((reply) => (reply.status === "fulfilled" ? reply.value.header.term : 0)));
}

/** Calls start on a timer, so a stalled server delays many calls instead of one. */
async function runQuiet(): Promise<JobResult> {
  const kv = new KvClient({ servers });
  const lock = await kv.lock(`quiet-lock-${process.pid}`, { ttlMs: QUIET_TTL_MS });
  const firstTerm = await highestTerm();
  await waitForStart();
  const calls: Promise<number>[] = [];
  const startCall = (): void => {
    const startMs = performance.now();
    const call = attempt(() => (calls.length % 2 === 0 ? kv.put("quiet", value) : kv.get("quiet")));
    calls.push(call.then(() => performance.now() - startMs));
  };
  const beganMs = performance.now();
  const timer = setInterval(() => {
    // A late timer must not lower the rate.
    while (calls.length * QUIET_INTERVAL_MS < performance.now() - beganMs) startCall();
  }, QUIET_INTERVAL_MS);
  await once(process.stdin, "end");
  clearInterval(timer);
  const latenciesMs = await Promise.all(calls);
  return { ...counts, latenciesMs, elections: (await highestTerm()) - firstTerm, lostLock: !lock.isHeld };
}

function writeAllKeys(kv: KvClient): Promise<unknown> {
  const txn = kv.txn();
  for (let number = 0; number < keys; number++) txn.put(keyOf("heavy", number), value);
  return txn.commit();
}

/** Uses the protocol directly, because `KvClient` watches only one range per call. */
async function watchRanges(rpc: RpcClient, first: number): Promise<never> {
  const spans = Array.from({ length: KV_SPANS_MAX }, (_, offset) => {
    const key = keyOf("watched", first + offset);
    return { start: Buffer.from(`${key}a`), end: Buffer.from(`${key}m`) };
  });
  const args = { cluster: 0, from: 0, spans, flags: 0, waitMs: WATCH_WAIT_MS, gatherMs: 0 };
  for (;;) {
    const reply = await rpc.call(KV_WATCH, args).catch(() => undefined);
    if (reply?.result.status === KvStatus.KV_OK) {
      args.from = reply.result.ok.next;
    } else {
      counts.failed += 1;
      await pause(RETRY_PAUSE_MS);
    }
  }
}

/** The body is invalid, so a call is complete when the server has rejected it with 400. */
function postJson(body: Buffer): Promise<void> {
  return new Promise((resolve, reject) => {
    const post = request(target, { method: "POST" }, (response) => {
      response.resume();
      if (response.statusCode === 400) resolve();
      else reject(new Error(`status ${response.statusCode}`));
    });
    post.on("error", reject).end(body);
  });
}

async function prepareHeavy(): Promise<Operation> {
  if (kind === "json") {
    const body = Buffer.from("[".repeat(JSON_DEPTH) + "]".repeat(JSON_DEPTH));
    return () => postJson(body);
  }
  const kv = new KvClient({ servers });
  switch (kind) {
    case "ranges":
      await writeAllKeys(kv);
      return () => kv.range({ prefix: "heavy/" });
    case "listings":
      for (let number = 0; number < keys; number++) await kv.put(keyOf("heavy", number), value);
      return async () => {
        for await (const _page of kv.entries({ prefix: "heavy/" }));
      };
    case "watches": {
      await writeAllKeys(kv);
      const rpc = connect(servers[0]!);
      for (let first = 0; first < watchedRanges; first += KV_SPANS_MAX) void watchRanges(rpc, first);
      await rpc.call(KV_STATUS, undefined);
      return () => pause(WATCHED_WRITE_PAUSE_MS).then(() => writeAllKeys(kv));
    }
    case "waiters":
      return () => kv.withLock("heavy-lock", async () => {}, { ttlMs: WAITER_TTL_MS });
    default:
      return () => writeAllKeys(kv);
  }
}

async function runHeavy(): Promise<JobResult> {
  const operation = await prepareHeavy();
  await waitForStart();
  for (let loop = 0; loop < concurrency; loop++) void repeat(operation);
  await once(process.stdin, "end");
  return counts;
}

const result = await (kind === "quiet" ? runQuiet() : runHeavy());
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
