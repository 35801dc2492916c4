/** Does a `Work` with `KvClient`, as `runWork` expects: `kv-work.js HOST:PORT JSON`. */
import { randomBytes } from "node:crypto";
import { EventEmitter, once } from "node:events";
import { KvClient } from "../../src/kv/index.ts";
import type { Work, WorkDone } from "../harness/work.ts";

const RANGE_PAIRS = 1000;
const LOADED_KEYS = 100;
const WATCHERS_PER_CLIENT = 10;
/** What a record takes besides its value. */
const RECORD_BYTES = 56;

const servers = [process.argv[2]!];
const work = JSON.parse(process.argv[3]!) as Work;
const { prefix, keys } = work;
const kv = new KvClient({ servers, timeoutMs: 60_000 });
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

async function put(): Promise<void> {
  await kv.put(keyOf(next++ % keys), value);
  wrote(1);
}

const OPERATIONS: Readonly<Record<Work["kind"], (client: number) => Promise<void>>> = {
  fill: put,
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

async function run(goesOn: () => boolean): Promise<WorkDone> {
  const operation = OPERATIONS[work.kind];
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

function runFor(durationMs: number): Promise<WorkDone> {
  const endMs = performance.now() + durationMs;
  return run(() => (work.kind === "fill" ? next < keys : performance.now() < endMs));
}

await startWatchers();
if (work.historyPuts !== undefined) {
  await kv.changeSettings({ historyBytes: work.historyPuts * (value.length + RECORD_BYTES) });
  await run(() => next < 1.5 * work.historyPuts!);
}
await runFor(work.warmUpMs);
console.log("measuring");
console.log(JSON.stringify(await runFor(work.measureMs)));
await once(process.stdin.resume(), "end");
if (written > 0) {
  let versions = 0;
  for await (const { pairs } of kv.pages({ prefix })) for (const pair of pairs) versions += pair.keyVersion;
  if (versions !== written)
    throw new Error(`${written} puts were acknowledged, and the keys have ${versions}`);
}
process.exit(0);
