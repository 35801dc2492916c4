/**
 * What monitoring costs: `npx tsx bench/monitoring.ts [--rounds=5] [--calls=100000] [--keys=1000000]`.
 *
 * Two clusters get the same calls at the same time, so that a busy machine slows both alike. One has `--http`,
 * its page is open, and each of its servers is scraped every 15 seconds. Then scrapes are timed on a
 * cluster with many keys, idle and under load.
 */
import { get } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { KvClient } from "../src/kv/index.ts";
import { freePorts } from "./harness/free-port.ts";
import { KEY_SPACE, type Load, SERVERS, VALUE_BYTES } from "./harness/kv-cluster.ts";
import { cpuSeconds } from "./harness/machine.ts";
import { ROOT } from "./harness/workers.ts";
import { Workspace } from "./harness/workspace.ts";
import { writeStoreFile } from "./size/filled-store.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const CLIENTS = { clients: 64, connections: 8, target: "leader" } as const;
const VALUE = new Uint8Array(VALUE_BYTES);
const SIZES = { keyBytes: 40, valueBytes: 100 } as const;
/** As often as an open page asks. */
const LOOK_MS = 5_000;
/** The first polls make V8 compile the way of a call again. */
const WARM_UP_MS = { put: 60_000, get: 8_000 } as const;
const SCRAPE_PAUSE_MS = 20;
const IDLE_MS = 5_000;

interface Monitored {
  readonly cluster: SundialCluster;
  readonly ports: readonly number[];
}

async function monitored(workspace: Workspace, label: string, ...flags: string[]): Promise<Monitored> {
  const ports = await freePorts(SERVERS);
  const flagsOf = (server: number): string[] => [...flags, `--http=127.0.0.1:${ports[server]}`];
  return { ports, cluster: await SundialCluster.start(workspace, ROOT, label, flagsOf) };
}

function requestMs(port: number, path: string): Promise<number> {
  const beganMs = performance.now();
  return new Promise((resolve, reject) => {
    get({ host: "127.0.0.1", port, path, agent: false }, (response) => {
      if (response.statusCode !== 200) reject(new Error(`${path}: status ${response.statusCode}`));
      response.resume().on("end", () => resolve(performance.now() - beganMs));
    }).on("error", reject);
  });
}

function printRow(name: string, cells: readonly string[]): void {
  console.log(name.padEnd(32) + cells.map((cell) => cell.padStart(10)).join(""));
}

/** @returns what ends it */
function keepLooking(ports: readonly number[]): () => Promise<unknown> {
  let looks = 0;
  const look = (): Promise<unknown> =>
    Promise.all([
      requestMs(ports[looks++ % ports.length]!, "/metrics"),
      requestMs(ports[0]!, `/cluster.json?since=${Date.now() - LOOK_MS}`),
    ]);
  let looked = look();
  const timer = setInterval(() => {
    looked = look();
  }, LOOK_MS);
  return () => {
    clearInterval(timer);
    return looked;
  };
}

/** Makes each call on all clusters at once. Returns the processor time for a call on each, with its client's, in µs. */
async function inStep(
  clusters: readonly SundialCluster[],
  operation: Load["operation"],
  ms: number,
): Promise<number[]> {
  const clients = await Promise.all(
    clusters.map(async (one) => new KvClient({ servers: [one.addresses.split(",")[await one.leader()]!] })),
  );
  const seconds = (): number[] =>
    clusters.map((cluster) => sum(cluster.cpuSeconds()) + cpuSeconds("self").own / clusters.length);
  const before = seconds();
  const endMs = performance.now() + ms;
  let calls = 0;
  const callAll = async (): Promise<void> => {
    while (performance.now() < endMs) {
      const key = String(calls++ % KEY_SPACE);
      await Promise.all(clients.map((kv) => (operation === "put" ? kv.put(key, VALUE) : kv.get(key))));
    }
  };
  await Promise.all(Array.from({ length: CLIENTS.clients }, callAll));
  for (const kv of clients) await kv.close();
  return seconds().map((after, at) => ((after - before[at]!) * 1e6) / calls);
}

function sum(values: readonly number[]): number {
  return values.reduce((all, one) => all + one, 0);
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

async function compareCost(workspace: Workspace, rounds: number): Promise<void> {
  const results = { put: [] as number[][], get: [] as number[][] };
  for (let round = 0; round < rounds; round++) {
    // New processes each time, since V8 does not compile the same code equally well twice.
    const first = round % 4 < 2 ? await monitored(workspace, "watched-") : undefined;
    const plain = await SundialCluster.start(workspace, ROOT, "plain-");
    const { cluster: watched, ports } = first ?? (await monitored(workspace, "watched-"));
    const stopLooking = keepLooking(ports);
    const inTurn = <T>(pair: T[]): T[] => (round % 2 === 0 ? pair : pair.reverse());
    for (const operation of ["put", "get"] as const) {
      await inStep(inTurn([plain, watched]), operation, WARM_UP_MS[operation]);
      results[operation].push(inTurn(await inStep(inTurn([plain, watched]), operation, SERVERS * LOOK_MS)));
    }
    await stopLooking();
    for (const cluster of [plain, watched]) await cluster.stop();
  }
  printRow("µs of servers and client", ["without", "--http", "ratio", "± 2 s.e."]);
  for (const [operation, pairs] of Object.entries(results)) {
    const ratios = pairs.map(([plain, watched]) => watched! / plain!);
    const error = Math.sqrt(mean(ratios.map((ratio) => (ratio - mean(ratios)) ** 2)) / (rounds - 1));
    const costs = [0, 1].map((side) => mean(pairs.map((pair) => pair[side]!)).toFixed(1));
    printRow(`a ${operation}, 64 clients`, [...costs, mean(ratios).toFixed(3), (2 * error).toFixed(3)]);
  }
}

/** `/livez` does no work, so its times show how long any request waits for the server's thread. */
async function timeScrapes(port: number, label: string, during: Promise<unknown>): Promise<void> {
  const series = ["/metrics", "/livez"].map((path) => ({ path, timesMs: [] as number[] }));
  let isOver = false;
  void during.then(() => {
    isOver = true;
  });
  while (!isOver)
    for (const { path, timesMs } of series) {
      timesMs.push(await requestMs(port, path));
      await sleep(SCRAPE_PAUSE_MS);
    }
  for (const { path, timesMs } of series) {
    timesMs.sort((a, b) => a - b);
    const cells = [0.5, 0.9, 1].map((share) => timesMs[Math.ceil(share * timesMs.length) - 1]!.toFixed(1));
    printRow(`${path}, ${label}`, [...cells, String(timesMs.length)]);
  }
}

async function scrapeLargeStore(workspace: Workspace, keys: number, total: number): Promise<void> {
  const file = join(workspace.directory, "filled.snapshot");
  await writeStoreFile(file, keys, SIZES.keyBytes, SIZES.valueBytes);
  const { cluster, ports } = await monitored(workspace, "filled-", `--restore=${file}`);
  const port = ports[await cluster.leader()]!;
  printRow(`ms, leader of ${keys.toLocaleString("en-US")} keys`, ["median", "p90", "longest", "requests"]);
  await timeScrapes(port, "idle", sleep(IDLE_MS));
  const puts = cluster.load({ operation: "put", ...CLIENTS, ...SIZES, keySpace: keys, total });
  await timeScrapes(port, "while 64 clients put", puts);
  await cluster.stop();
}

const { values } = parseArgs({
  options: {
    rounds: { type: "string", default: "5" },
    calls: { type: "string", default: "100000" },
    keys: { type: "string", default: "1000000" },
  },
});
const workspace = new Workspace();
process.on("exit", () => workspace.close());
if (Number(values.rounds) > 0) await compareCost(workspace, Number(values.rounds));
await scrapeLargeStore(workspace, Number(values.keys), Number(values.calls));
process.exit();
