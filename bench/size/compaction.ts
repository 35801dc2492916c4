/**
 * What clients notice of compaction: `npm run bench -- compaction [CHANGES]`, some three minutes.
 *
 * Three servers get that many changes of some keys; then 64 clients write all the time, on one connection. Puts count
 * while between 1 % and 99.5 % of the old history is removed, and are compared with those before and after.
 */
import { loadKey } from "../../src/cli/kv-client/bench/load.ts";
import { KvClient } from "../../src/kv/index.ts";
import { KEY_SPACE, VALUE_BYTES } from "../harness/kv-cluster.ts";
import { sleep } from "../harness/poll.ts";
import { Workspace } from "../harness/workspace.ts";
import { SundialCluster } from "../sundial/sundial-cluster.ts";

const CHANGES = Number(process.argv[2] ?? 1_000_000);
const CLIENTS = 64;
const KEY_BYTES = 14;
const VALUE = new Uint8Array(VALUE_BYTES);
const WARM_UP_MS = 3_000;
const PLAIN_MS = 15_000;
const LOOK_MS = 200;

const workspace = new Workspace();
process.on("exit", () => workspace.close());
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
const cluster = await SundialCluster.start(workspace);
const servers = cluster.addresses.split(",").map((address) => new KvClient({ servers: [address] }));
await cluster.load({
  operation: "put",
  clients: 1_000,
  connections: 100,
  keyBytes: KEY_BYTES,
  total: CHANGES,
  target: "leader",
});
const kv = servers[await cluster.leader()]!;
const bytesOfChange = (await kv.settings()).historyBytes.used / (CHANGES - KEY_SPACE);

let timesMs: number[] = [];
let puts = 0;

async function write(): Promise<never> {
  for (;;) {
    const beganMs = performance.now();
    await kv.put(loadKey(puts++ % KEY_SPACE, KEY_BYTES), VALUE);
    timesMs.push(performance.now() - beganMs);
  }
}

/** Waits until every server has less than this share of the old changes. */
async function leftBelow(share: number): Promise<void> {
  for (const server of servers)
    while ((await server.settings()).historyBytes.used / bytesOfChange - puts > share * (CHANGES - KEY_SPACE))
      await sleep(LOOK_MS);
}

async function p99(name: string, phase: Promise<void>): Promise<number> {
  timesMs = [];
  const beganMs = performance.now();
  await phase;
  const seconds = (performance.now() - beganMs) / 1_000;
  const sorted = Float64Array.from(timesMs).sort();
  const at = (share: number): number => sorted[Math.ceil(share * sorted.length) - 1]!;
  const cells = [0.5, 0.99, 1].map((share) => at(share).toFixed(1));
  console.log(`| ${[name, seconds.toFixed(0), Math.round(sorted.length / seconds), ...cells].join(" | ")} |`);
  return at(0.99);
}

for (let client = 0; client < CLIENTS; client++) void write();
await sleep(WARM_UP_MS);
console.log("| | seconds | puts/s | median, ms | p99, ms | longest, ms |\n|---|--:|--:|--:|--:|--:|");
const before = await p99("before", sleep(PLAIN_MS));
await kv.compact(CHANGES);
await leftBelow(0.99);
const during = await p99("during", leftBelow(0.005));
await p99("after", sleep(PLAIN_MS));
console.log(
  `\np99 while ${CHANGES} changes are compacted: ${(during / before).toFixed(2)} times that before`,
);
process.exit();
