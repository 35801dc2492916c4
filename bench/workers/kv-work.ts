/** Does a `Work` with the `KvClient` of the build in ROOT, as `WorkClient` expects: `kv-work.js ROOT SERVERS JSON`. */
import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { createInterface } from "node:readline";
import { pathToFileURL } from "node:url";
import type * as Sundial from "../../src/kv/index.ts";
import type { Work, WorkDone } from "../harness/work.ts";
import { runOpenLoop } from "./open-loop.ts";

const RANGE_PAIRS = 1000;
const LOADED_KEYS = 100;
const WATCHERS_PER_CLIENT = 10;
/** What a record takes besides its value. */
const RECORD_BYTES = 56;

const { KvClient }: typeof Sundial = await import(pathToFileURL(`${process.argv[2]}/dist/kv/index.js`).href);
const servers = process.argv[3]!.split(",");
const work = JSON.parse(process.argv[4]!) as Work;
const { prefix, keys } = work;
const connections = Array.from(
  { length: work.connections ?? 1 },
  (_, index) => new KvClient({ servers: [servers[index % servers.length]!], timeoutMs: 60_000 }),
);
const kv = connections[0]!;
const value = randomBytes(work.valueBytes);
const keyOf = (number: number): string => prefix + String(number).padStart(8, "0");
const random = (below: number): number => Math.floor(Math.random() * below);

let next = 0;
let written = 0;
let valueBytes = 0;
let holders = 0;
const revisions = new Array<number>(work.clients).fill(0);
/** How many puts each watcher has seen. */
const seen = new Array<number>(work.watchers ?? 0).fill(0);
const watchers = new EventEmitter();

function wrote(count: number): void {
  written += count;
  valueBytes += count * value.length;
}

async function put(client: number): Promise<void> {
  await connections[client % connections.length]!.put(keyOf(next++ % keys), value);
  wrote(1);
}

const OPERATIONS: Readonly<Record<Work["kind"], (client: number) => Promise<void>>> = {
  fill: put,
  bulk: (client) => OPERATIONS.load(client),
  steady: (call) => (call % 2 === 0 ? put(call) : OPERATIONS.get(call)),
  put,
  watch: put,
  async get() {
    const pair = await kv.get(keyOf(random(keys)));
    valueBytes += pair!.value.length;
  },
  async range() {
    const first = random(keys - RANGE_PAIRS);
    const { pairs } = await kv.range({ start: keyOf(first), end: keyOf(first + RANGE_PAIRS) });
    for (const pair of pairs) valueBytes += pair.value.length;
  },
  async txn(client) {
    const txn = kv
      .txn()
      .if(keyOf(3 * client))
      .hasRevision(revisions[client]!);
    for (let i = 0; i < 3; i++) txn.put(keyOf(3 * client + i), value);
    revisions[client] = (await txn.commit()).revision;
    wrote(3);
  },
  async load() {
    const txn = kv.txn();
    for (let i = 0; i < LOADED_KEYS; i++) txn.put(keyOf(next++), value);
    await txn.commit();
    wrote(LOADED_KEYS);
  },
  async lock() {
    const lock = await kv.lock(prefix);
    if (++holders > 1) throw new Error("two clients hold the lock");
    await Promise.resolve();
    holders -= 1;
    await lock.release();
  },
};

async function startWatchers(): Promise<void> {
  let client = kv;
  for (const watcher of seen.keys()) {
    if (watcher % WATCHERS_PER_CLIENT === 0) client = new KvClient({ servers });
    const batches = client.watchBatches({ prefix });
    await batches.next();
    void (async () => {
      for await (const { changes } of batches) {
        for (const change of changes) valueBytes += change.value.length;
        seen[watcher]! += changes.length;
        if (seen[watcher] === written) watchers.emit("caughtUp");
      }
    })();
  }
}

async function run(goesOn: () => boolean, operation = OPERATIONS[work.kind]): Promise<WorkDone> {
  const beganMs = performance.now();
  let operations = 0;
  valueBytes = 0;
  await Promise.all(
    revisions.map(async (_, client) => {
      for (; goesOn(); operations++) await operation(client);
    }),
  );
  while (seen.some((count) => count < written)) await once(watchers, "caughtUp");
  return { operations, seconds: (performance.now() - beganMs) / 1000, valueBytes };
}

async function runSteadily(durationMs: number): Promise<WorkDone> {
  valueBytes = 0;
  const calls = await runOpenLoop(durationMs, OPERATIONS.steady);
  return { operations: calls.length, seconds: durationMs / 1000, valueBytes, calls };
}

function runFor(durationMs: number): Promise<WorkDone> {
  if (work.kind === "steady") return runSteadily(durationMs);
  if (work.kind === "fill" || work.kind === "bulk") return run(() => next < keys);
  const endMs = performance.now() + durationMs;
  return run(() => performance.now() < endMs);
}

await startWatchers();
if (work.historyPuts !== undefined) {
  await kv.changeSettings({ historyBytes: work.historyPuts * (value.length + RECORD_BYTES) });
  await run(() => next < 1.5 * work.historyPuts!, put);
}
if (work.kind === "steady") await run(() => next < keys, put);
await runFor(work.warmUpMs);
console.log("ready");
for await (const _ of createInterface({ input: process.stdin }))
  console.log(JSON.stringify(await runFor(work.measureMs)));
if (written > 0) {
  let versions = 0;
  for await (const { pairs } of kv.pages({ prefix })) for (const pair of pairs) versions += pair.keyVersion;
  if (versions !== written)
    throw new Error(`${written} puts were acknowledged, and the keys have ${versions}`);
}
process.exit(0);
