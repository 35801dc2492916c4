/** Does a `ClientJob` with the built `KvClient`: `kv-client.ts ADDRESS JSON`. */
import { EventEmitter, once } from "node:events";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import { z } from "zod";
import type * as Sundial from "../../../src/kv/index.ts";
import {
  type ClientJob,
  COUNTER_KEY,
  DATA_PREFIX,
  jsonAt,
  keyAt,
  LOCK_NAME,
  RANGE_KEYS,
  rangePrefixOf,
  SETTINGS_PREFIX,
  TXN_KEYS,
  valueAt,
} from "../../harness/interfaces-plan.ts";

const CATCH_UP_TIMEOUT_MS = 60_000;

const { KvClient, json, text }: typeof Sundial = await import(
  new URL("../../../dist/kv/index.js", import.meta.url).href
);
const kv = new KvClient({ servers: [process.argv[2]!], timeoutMs: 60_000 });
const job = JSON.parse(process.argv[3]!) as ClientJob;
const keys = Array.from({ length: job.keys }, (_, number) => keyAt(number));
const texts = keys.map((_, number) => (job.decoding ? jsonAt : valueAt)(number, job.valueBytes));
const values = texts.map((value) => Buffer.from(value));
const codec: Sundial.KvCodec<unknown> = job.decoding === "json" ? json() : text();
const reader = job.decoding ? kv.namespace("", { codec }) : kv;
const settingsEvents = new EventEmitter();
let puts = 0;
let changesSeen = 0;
let holders = 0;
let counter = 0;

const randomKey = (): number => Math.floor(Math.random() * job.keys);

function check(number: number, value: unknown): void {
  const isRight =
    value instanceof Uint8Array
      ? values[number]!.equals(value)
      : value === texts[number] || (value as { id?: number } | undefined)?.id === number;
  if (!isRight) throw new Error(`${keys[number]} has a wrong value`);
}

async function put(): Promise<void> {
  const number = puts++ % job.keys;
  await kv.put(keys[number]!, values[number]!);
}

const OPERATIONS: Partial<Record<ClientJob["kind"], (caller: number) => Promise<void>>> = {
  put,
  watch: put,
  async get() {
    const number = randomKey();
    check(number, (await reader.get(keys[number]!))?.value);
  },
  async range() {
    const number = randomKey();
    const { pairs } = await reader.range({ prefix: rangePrefixOf(number) });
    if (pairs.length !== RANGE_KEYS) throw new Error(`a range has ${pairs.length} keys`);
    const read = pairs.map(({ value }) => value);
    check(number, read[number % RANGE_KEYS]);
  },
  async txn(caller) {
    const first = TXN_KEYS * caller;
    const txn = kv.txn().if(keys[first]!).is(values[first]!);
    for (let number = first; number < first + TXN_KEYS; number++) txn.put(keys[number]!, values[number]!);
    await txn.commit();
  },
  async lock() {
    const lock = await kv.lock(LOCK_NAME);
    if (++holders > 1) throw new Error("two callers hold the lock");
    await Promise.resolve();
    holders -= 1;
    await lock.release();
  },
  async settings() {
    const [[shown]] = await Promise.all([
      once(settingsEvents, "change"),
      kv.put(COUNTER_KEY, `${++counter}`),
    ]);
    if (shown !== counter) throw new Error(`the settings have the counter ${shown} instead of ${counter}`);
  },
};

async function startWatcher(): Promise<void> {
  const batches = reader.watchBatches({ prefix: DATA_PREFIX });
  await batches.next();
  void (async () => {
    for await (const { changes } of batches) {
      for (const { key, value } of changes) check(Number(key.toString().slice(DATA_PREFIX.length)), value);
      changesSeen += changes.length;
    }
  })();
}

async function followSettings(): Promise<void> {
  await kv.put(COUNTER_KEY, "0");
  const schema = z.object({ counter: z.int(), keys: z.record(z.string(), z.string()) });
  const settings = await kv.config(SETTINGS_PREFIX, schema);
  void (async () => {
    for await (const value of settings) {
      check(0, Buffer.from(value.keys[keys[0]!.slice(DATA_PREFIX.length)]!));
      if (value.counter > 0) settingsEvents.emit("change", value.counter);
    }
  })();
}

async function measure(): Promise<{ operations: number; seconds: number }> {
  const operate = OPERATIONS[job.kind]!;
  const beganMs = performance.now();
  const endMs = beganMs + job.measureMs;
  let operations = 0;
  const call = async (caller: number): Promise<void> => {
    do {
      await operate(caller);
      operations += 1;
    } while (performance.now() < endMs);
  };
  await Promise.all(Array.from({ length: job.callers }, (_, caller) => call(caller)));
  while (changesSeen !== puts * job.watchers) {
    if (performance.now() > endMs + CATCH_UP_TIMEOUT_MS)
      throw new Error(`the watchers have seen ${changesSeen} changes after ${puts} puts`);
    await sleep(1);
  }
  return { operations, seconds: (performance.now() - beganMs) / 1000 };
}

for (let watcher = 0; watcher < job.watchers; watcher++) await startWatcher();
if (job.kind === "settings") await followSettings();
console.log("ready");
for await (const _ of createInterface({ input: process.stdin })) console.log(JSON.stringify(await measure()));
process.exit(0);
