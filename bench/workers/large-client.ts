/** Sundial's client for the `large` part. Its arguments are a server and a `LargeJob`. */
import { randomInt } from "node:crypto";
import { once } from "node:events";
import { setTimeout as pause } from "node:timers/promises";
import { KvClient } from "../../src/kv/index.ts";
import {
  HISTORY_KEYS,
  HISTORY_WRITES,
  LARGE_VALUES,
  type LargeJob,
  type LargeResult,
  MIB,
  OVERWRITES,
  RANGE_KEYS,
} from "../large/plan.ts";

/** Multiplying by this prime mixes the order of numbers. */
const MIXER = 7_919;
const BATCH_KEYS = 100;
const LOAD_CONCURRENCY = 8;
/** The share of the load that a watch has missed, besides the overwrites. */
const MISSED_SHARE = 0.03;
/** The longest that the client allows, because a retry would repeat a slow read. */
const TIMEOUT_MS = 240_000;
const BURST_RANGES = 100;
const BURST_PUTS = 50_000;
const CROWD_READERS = 12;
const CHANGE_INTERVAL_MS = 10;
const WATCH_BEHIND_MS = 5_000;

const job: LargeJob = JSON.parse(process.argv[3]!);
const servers = [process.argv[2]!];
const connect = (): KvClient =>
  new KvClient({ servers, discoverMembers: false, timeoutMs: TIMEOUT_MS, tryTimeoutMs: TIMEOUT_MS });
const kv = connect();
const value = Buffer.alloc(job.valueBytes, "v");
const largeValue = Buffer.alloc(MIB, "v");
const ranges = job.keys / RANGE_KEYS;
const progress = { completed: 0, failed: 0, lastError: "", bytes: 0, remark: "" };

/** Returns the key that the load writes at this position. */
function keyAt(position: number): string {
  return `data/${position % ranges}/${(Math.floor(position / ranges) * MIXER) % RANGE_KEYS}`;
}

function randomPrefix(): string {
  return `data/${randomInt(ranges)}/`;
}

/** Calls `call` with 0, 1, 2 and so on, from several loops. */
async function inLoops(
  loops: number,
  isWanted: (number: number) => boolean,
  call: (number: number) => Promise<unknown>,
): Promise<void> {
  let next = 0;
  const loop = async (): Promise<void> => {
    while (isWanted(next)) await call(next++);
  };
  await Promise.all(Array.from({ length: loops }, loop));
}

async function load(): Promise<void> {
  for (let number = 0; number < LARGE_VALUES; number++) await kv.put(`large/${number}`, largeValue);
  const batchKeys = Math.min(BATCH_KEYS, Math.floor(MIB / job.valueBytes));
  const writeSlice = async (slice: number): Promise<void> => {
    const end = Math.floor(((slice + 1) * job.keys) / HISTORY_WRITES);
    for (let first = Math.floor((slice * job.keys) / HISTORY_WRITES); first < end; first += batchKeys) {
      const txn = kv.txn();
      for (let at = first; at < Math.min(end, first + batchKeys); at++) txn.put(keyAt(at), value);
      await txn.commit();
    }
    await kv.put(`history/${slice % HISTORY_KEYS}`, value);
  };
  await inLoops(LOAD_CONCURRENCY, (slice) => slice < HISTORY_WRITES, writeSlice);
  const overwrite = (number: number): Promise<unknown> =>
    kv.put(keyAt(((number * MIXER) % OVERWRITES) * Math.floor(job.keys / OVERWRITES)), value);
  await inLoops(LOAD_CONCURRENCY, (number) => number < OVERWRITES, overwrite);
}

function receive(received: Uint8Array | undefined, expected: Buffer = value): void {
  if (received === undefined || !expected.equals(received)) throw new Error("a value is missing or wrong");
  progress.bytes += received.length;
}

async function receivePages<Page>(
  pages: AsyncIterable<Page>,
  itemsOf: (page: Page) => readonly { readonly value?: Uint8Array | undefined }[],
  leastItems: number,
): Promise<void> {
  let count = 0;
  for await (const page of pages) {
    const items = itemsOf(page);
    for (const item of items) receive(item.value);
    count += items.length;
  }
  if (count < leastItems) throw new Error(`received ${count} values instead of ${leastItems}`);
}

/** Sends all calls at once, while another client holds a lock with the default TTL. */
async function burstBesideLock(count: number, call: (number: number) => Promise<unknown>): Promise<void> {
  const lock = await new KvClient({ servers }).lock("burst");
  progress.remark = "the lock was kept";
  lock.signal.addEventListener("abort", () => {
    progress.remark = "THE LOCK WAS LOST";
  });
  await Promise.all(Array.from({ length: count }, (_, number) => call(number)));
  if (lock.signal.aborted) throw new Error("another client has lost its lock");
}

/** Measures how long a watch takes to catch up, while other clients read ranges. */
async function crowdedWatch(): Promise<void> {
  let isOver = false;
  const read = async (reader: KvClient): Promise<void> => {
    while (!isOver) await reader.range({ prefix: randomPrefix() }).catch(() => {});
  };
  for (let reader = 0; reader < CROWD_READERS; reader++) void read(connect());
  const from = (await kv.put("crowd", "")).revision + 1;
  let latest = from;
  const changing = setInterval(async () => {
    latest = Math.max(latest, (await kv.put(`events/${randomInt(RANGE_KEYS)}`, value)).revision);
  }, CHANGE_INTERVAL_MS);
  await pause(WATCH_BEHIND_MS);
  const beganMs = performance.now();
  for await (const { modRevision } of connect().watch({ prefix: "events/", from }))
    if (modRevision >= latest) break;
  progress.remark = `the watch caught up in ${Math.round(performance.now() - beganMs)} ms`;
  isOver = true;
  clearInterval(changing);
}

const CALLS: Record<LargeJob["kind"], (number: number) => Promise<void>> = {
  load,
  ranges: () => receivePages(kv.pages({ prefix: randomPrefix() }), (page) => page.pairs, RANGE_KEYS),
  listings: () =>
    receivePages(kv.entries({ prefix: randomPrefix(), values: true }), (page) => page.entries, RANGE_KEYS),
  history: (number) =>
    receivePages(kv.history(`history/${number}`), (page) => page.changes, HISTORY_WRITES / HISTORY_KEYS),
  log: () =>
    receivePages(
      kv.log({ prefix: randomPrefix(), values: true }),
      (page) => page.entries.flatMap(({ changes }) => changes),
      RANGE_KEYS,
    ),
  async watch() {
    const from = Math.floor((job.revision - OVERWRITES) * (1 - MISSED_SHARE));
    for await (const change of kv.watch({ prefix: "data/", from })) {
      receive(change.value);
      if (change.modRevision === job.revision) return;
    }
  },
  async "old-watch"() {
    let count = 0;
    for await (const change of kv.watch({ prefix: randomPrefix(), from: 1 })) {
      receive(change.value);
      if (++count === RANGE_KEYS) return;
    }
  },
  gets: async () => receive((await kv.get(keyAt(randomInt(job.keys))))?.value),
  "large-gets": async (number) =>
    receive((await kv.get(`large/${(number * MIXER) % LARGE_VALUES}`))?.value, largeValue),
  async transactions() {
    const { branch } = await kv
      .txn()
      .if(keyAt(randomInt(job.keys)))
      .is(value)
      .put("compared", "")
      .else()
      .commit();
    if (branch !== 0) throw new Error("a comparison has failed");
  },
  "range-burst": () =>
    burstBesideLock(BURST_RANGES, async () => {
      const { results } = await kv.txn().range({ prefix: randomPrefix() }).commit();
      for (const pair of results[0].pairs) receive(pair.value);
    }),
  "put-burst": () =>
    burstBesideLock(BURST_PUTS, () => kv.put(keyAt(randomInt(job.keys)), value, { ifExists: true })),
  "crowded-watch": crowdedWatch,
  async backup() {
    for await (const chunk of await kv.snapshot()) progress.bytes += chunk.length;
  },
};

async function attempt(number: number): Promise<void> {
  try {
    await CALLS[job.kind](number);
    progress.completed += 1;
  } catch (error) {
    progress.failed += 1;
    progress.lastError = String(error);
  }
}

console.log("ready");
await once(process.stdin, "data");
const startMs = performance.now();
const isWanted = (number: number): boolean =>
  number < job.calls && performance.now() - startMs < job.durationMs;
const isFinished = await Promise.race([
  inLoops(job.concurrency, isWanted, attempt).then(() => true),
  pause(job.limitMs, false),
]);
const result: LargeResult = { ...progress, seconds: (performance.now() - startMs) / 1_000, isFinished };
process.stdout.write(`${JSON.stringify(result)}\n`, () => process.exit(0));
