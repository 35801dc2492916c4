/** Prints the `CacheCost` for each number of keys: `node --expose-gc cache-load.js SERVER KEYS…`. */
import { subscribe } from "node:diagnostics_channel";
import type { Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { KvClient } from "../../src/kv/index.ts";
import type { CacheCost } from "../harness/jobs-plan.ts";

const VALUE = Buffer.alloc(100, "v");
const BATCH_KEYS = 1_000;
const READS = 10_000;
/** The time for the client to send queued requests, and for the collector to free buffers. */
const SETTLE_MS = 50;

const sockets: Socket[] = [];
subscribe("net.client.socket", (message) => sockets.push((message as { socket: Socket }).socket));
const kv = new KvClient({ servers: [process.argv[2]!] });
const sizes = process.argv.slice(3).map(Number);

const prefixOf = (keys: number): string => `load/${String(keys).padStart(8, "0")}/`;
const keyOf = (keys: number, at: number): string => prefixOf(keys) + String(at).padStart(8, "0");
const bytesSent = (): number => sockets.reduce((sum, socket) => sum + socket.bytesWritten, 0);

async function fill(keys: number): Promise<void> {
  for (let first = 0; first < keys; first += BATCH_KEYS) {
    let batch = kv.txn();
    for (let at = first; at < first + BATCH_KEYS; at++) batch = batch.put(keyOf(keys, at), VALUE);
    await batch.commit();
  }
}

async function liveBytes(): Promise<number> {
  gc!();
  await sleep(SETTLE_MS);
  gc!();
  const { heapUsed, external } = process.memoryUsage();
  return heapUsed + external;
}

/** The cache stays open, so that freeing it does not affect a later measurement. */
async function measure(keys: number): Promise<CacheCost> {
  const bytesBefore = await liveBytes();
  const startMs = performance.now();
  const cache = await kv.cache({ prefix: prefixOf(keys) });
  const loadMs = performance.now() - startMs;
  const memoryMib = ((await liveBytes()) - bytesBefore) / 2 ** 20;
  await sleep(SETTLE_MS);
  const sentBefore = bytesSent();
  if (sentBefore === 0) throw new Error("the client's sockets were not observed");
  for (let read = 0; read < READS; read++)
    if (cache.get(keyOf(keys, read % keys)) === undefined) throw new Error("the cache lacks a key");
  await sleep(SETTLE_MS);
  return { loadMs, memoryMib, bytesSentByReads: bytesSent() - sentBefore };
}

for (const keys of new Set(sizes)) await fill(keys);
const costs: CacheCost[] = [];
for (const keys of sizes) costs.push(await measure(keys));
console.log(JSON.stringify(costs));
kv.close();
