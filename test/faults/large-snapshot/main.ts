/**
 * `npm run faults -- large-snapshot --mib 1024 --kills 20`: a server comes back after so much was written that it needs a snapshot,
 * while clients keep writing. Says what the clients notice, how long the event loops are held and how much memory the servers
 * take; then ends one of the two by kill -9 at random moments of other transfers.
 */
import { setTimeout as pause } from "node:timers/promises";
import { parseArgs } from "node:util";
import type { LatencyHistogram } from "../../../src/cli/kv-client/bench/latency-histogram.ts";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually } from "../../support/eventually.ts";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { isolateEnvironment } from "../../support/user-settings.ts";
import { leaveBehind, PATIENCE_MS, requireAgreement } from "./left-behind.ts";
import { measuresOf, PROBE_FLAGS } from "./server-measures.ts";
import { SteadyWriters } from "./steady-writers.ts";
import { TransferKills } from "./transfer-kills.ts";

isolateEnvironment();

const USAGE = `npm run faults -- large-snapshot [options]
  --mib N      so much is written while a server is down (1024)
  --clients N  clients that write meanwhile (64)
  --kills N    kill -9 of the sender or the receiver, in other transfers (20)
  --only-kills the kills alone, without the measurements
  --seed S     when, and which (1)
  --dir D      where the data lie; some five times as much as is written (the system's for temporary files)`;

const text = { type: "string" } as const;
const { values } = parseArgs({
  options: {
    mib: text,
    clients: text,
    kills: text,
    "only-kills": { type: "boolean" },
    seed: text,
    dir: text,
  },
});

function given(name: "mib" | "clients" | "kills" | "seed", otherwise: number): number {
  const value = Number(values[name] ?? otherwise);
  if (Number.isInteger(value) && value >= 0) return value;
  console.error(`--${name}: not a number\n\n${USAGE}`);
  process.exit(2);
}

const BASELINE_MS = 20_000;
/** Of kv_server. */
const DEFAULT_RETAIN_MIB = 256;

const mib = given("mib", 1024);
const clients = given("clients", 64);
const kills = given("kills", 20);
const chance = seededRandom(given("seed", 1));

function seconds(ms: number): string {
  return (ms / 1000).toFixed(1);
}

function say(
  phase: string,
  latencies: LatencyHistogram,
  servers: Readonly<Record<string, RealServer>>,
  sinceMs: number,
): void {
  const [p50, p99] = [0.5, 0.99].map((quantile) => latencies.quantileMs(quantile).toFixed(1));
  const writes = `${phase}: ${latencies.count} writes, p50 ${p50} ms, p99 ${p99} ms, longest ${latencies.maxMs.toFixed(0)} ms`;
  const parts = Object.entries(servers).map(([name, server]) => {
    const { heldMs, ownBytes } = measuresOf(server, sinceMs, Date.now());
    return `${name} held for ${heldMs.toFixed(0)} ms at most, ${Math.round(ownBytes / 1e6)} MB`;
  });
  console.log([writes, ...parts].join("; "));
}

async function measure(cluster: RealCluster, kv: KvClient): Promise<void> {
  const steady = new SteadyWriters(kv, clients);
  const leader = await cluster.leader();
  await pause(5_000);
  steady.take();
  let sinceMs = Date.now();
  await pause(BASELINE_MS);
  const before = steady.take();
  say("before, with all servers", before, { leader }, sinceMs);
  const follower = await leaveBehind(cluster, kv, "first", mib);
  const sender = await cluster.leader();
  steady.take();
  sinceMs = Date.now();
  await pause(BASELINE_MS);
  say("before, with one down", steady.take(), { sender }, sinceMs);
  follower.start();
  // Before that it reads all of its store, and serves nobody.
  await eventually("it follows", () => (/following server/.test(follower.stderr) ? true : undefined));
  steady.take();
  sinceMs = Date.now();
  const line = /has the snapshot from server/;
  await eventually(
    "the snapshot is there",
    () => (line.test(follower.stderr) ? true : undefined),
    PATIENCE_MS,
  );
  const during = steady.take();
  say("during the transfer", during, { sender, receiver: follower }, sinceMs);
  console.log(
    `the transfer took ${seconds(Date.now() - sinceMs)} s; p99 ${(during.quantileMs(0.99) / before.quantileMs(0.99)).toFixed(2)} times as long as before`,
  );
  sinceMs = Date.now();
  await pause(BASELINE_MS);
  say("afterwards", steady.take(), { sender, receiver: follower }, sinceMs);
  const failures = await steady.stop();
  if (failures > 0) throw new Error(`${failures} writes found no majority, which there always was`);
  await requireAgreement(cluster);
}

const directory = values.dir === undefined ? {} : { directory: values.dir };
// With less than that the log of the others would have it all.
const flags = [`--log-retain-mib=${Math.min(DEFAULT_RETAIN_MIB, Math.floor(mib / 4))}`];
await withCluster({ nodeFlags: PROBE_FLAGS, flags, ...directory }, async (cluster) => {
  const kv = cluster.client();
  if (values["only-kills"] !== true) await measure(cluster, kv);
  if (kills > 0) await new TransferKills(cluster, kv, { mib, clients, kills, chance }).run();
});
