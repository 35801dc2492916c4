/**
 * What monitoring costs: `npx tsx bench/monitoring.ts [--rounds=9] [--calls=100000] [--keys=1000000]`.
 *
 * Two clusters take turns with the same load. One has `--http`, and each of its servers is scraped and asked for the
 * page's data every five seconds. Then scrapes are timed on a cluster with many keys, idle and under load.
 */
import { get } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parseArgs } from "node:util";
import { freePorts } from "./harness/free-port.ts";
import { KEY_SPACE, type Load, SERVERS } from "./harness/kv-cluster.ts";
import { median } from "./harness/median.ts";
import { ROOT } from "./harness/workers.ts";
import { Workspace } from "./harness/workspace.ts";
import { writeStoreFile } from "./size/filled-store.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const CLIENTS = { clients: 64, connections: 8, target: "leader" } as const;
const SIZES = { keyBytes: 40, valueBytes: 100 } as const;
/** As often as an open page asks. */
const LOOK_MS = 5_000;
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

/** Calls a second, and the processor time of all servers for one call in microseconds. */
async function measure(cluster: SundialCluster, load: Load): Promise<readonly number[]> {
  const cpuSeconds = (): number => cluster.cpuSeconds().reduce((sum, one) => sum + one);
  const before = cpuSeconds();
  const { opsPerSecond } = await cluster.load(load);
  return [opsPerSecond, ((cpuSeconds() - before) * 1e6) / load.total];
}

async function compareThroughput(workspace: Workspace, rounds: number, total: number): Promise<void> {
  const plain = await SundialCluster.start(workspace, ROOT, "plain-");
  const { cluster: watched, ports } = await monitored(workspace, "watched-");
  let looked: Promise<unknown> = Promise.resolve();
  const timer = setInterval(() => {
    const paths = ["/metrics", `/cluster.json?since=${Date.now() - LOOK_MS}`];
    looked = Promise.all(ports.flatMap((port) => paths.map((path) => requestMs(port, path))));
  }, LOOK_MS);
  printRow("", ["without", "--http", "ratio", "lowest", "highest"]);
  for (const operation of ["put", "get"] as const) {
    const load = { operation, ...CLIENTS, total };
    const sides = [plain, watched].map((cluster) => ({ cluster, results: [] as (readonly number[])[] }));
    // Warms up, and writes every key that the gets read.
    for (const { cluster } of sides) await cluster.load({ ...load, total: Math.max(total, KEY_SPACE) });
    for (let round = 0; round < rounds; round++)
      for (const { cluster, results } of round % 2 === 0 ? sides : [...sides].reverse())
        results.push(await measure(cluster, load));
    [`${operation}s/s, 64 clients`, "  µs of all servers for each"].forEach((name, at) => {
      const columns = sides.map(({ results }) => results.map((result) => result[at]!));
      const ratios = columns[1]!.map((figure, round) => figure / columns[0]![round]!);
      printRow(name, [
        ...columns.map((column) => Math.round(median(column)!).toLocaleString("en-US")),
        ...[median(ratios)!, Math.min(...ratios), Math.max(...ratios)].map((ratio) => ratio.toFixed(3)),
      ]);
    });
  }
  clearInterval(timer);
  await looked;
  for (const cluster of [plain, watched]) await cluster.stop();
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
    rounds: { type: "string", default: "9" },
    calls: { type: "string", default: "100000" },
    keys: { type: "string", default: "1000000" },
  },
});
const workspace = new Workspace();
process.on("exit", () => workspace.close());
if (Number(values.rounds) > 0)
  await compareThroughput(workspace, Number(values.rounds), Number(values.calls));
await scrapeLargeStore(workspace, Number(values.keys), Number(values.calls));
process.exit();
