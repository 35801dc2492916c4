/**
 * Compares the HTTP API of two builds: `npx tsx bench/http-builds.ts DIRECTORY DIRECTORY [ROUNDS]`.
 *
 * Each build runs a cluster of three servers. Short loads alternate between the clusters, so that changes in the
 * machine's speed affect both. Prints the median throughput, and the CPU time of all three servers per request.
 */
import { resolve } from "node:path";
import { freePorts } from "./harness/free-port.ts";
import { KEY_SPACE, SERVERS } from "./harness/kv-cluster.ts";
import { median } from "./harness/median.ts";
import { Workspace } from "./harness/workspace.ts";
import { load, OPERATIONS, SUNDIAL } from "./http.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const REQUESTS = 2 * KEY_SPACE;
const DEFAULT_ROUNDS = 6;

interface Sample {
  readonly perSecond: number;
  readonly cpuUs: number;
}

type Measure = (operation: (typeof OPERATIONS)[number]) => Promise<Sample>;

async function startBuild(workspace: Workspace, directory: string, label: string): Promise<Measure> {
  const ports = await freePorts(SERVERS);
  const flags = (at: number): string[] => [`--http=${ports[at]}`, "--http-data"];
  const cluster = await SundialCluster.start(workspace, resolve(directory), label, flags);
  const cpuSeconds = (): number => cluster.cpuSeconds().reduce((sum, seconds) => sum + seconds);
  return async (operation) => {
    const port = ports[await cluster.leader()]!;
    const before = cpuSeconds();
    const perSecond = await load(port, SUNDIAL[operation], REQUESTS);
    return { perSecond, cpuUs: ((cpuSeconds() - before) * 1e6) / REQUESTS };
  };
}

function summary(a: readonly Sample[], b: readonly Sample[], field: keyof Sample): string {
  const middle = (samples: readonly Sample[]): string =>
    median(samples.map((sample) => sample[field]))!.toFixed(1);
  const ratio = median(b.map((sample, round) => sample[field] / a[round]![field]))!;
  return `A ${middle(a)}, B ${middle(b)}, B/A ${ratio.toFixed(2)}`;
}

const [first, second, rounds = DEFAULT_ROUNDS] = process.argv.slice(2);
if (first === undefined || second === undefined || !(Number(rounds) >= 1)) {
  console.error("usage: bench/http-builds.ts DIRECTORY DIRECTORY [ROUNDS]");
  process.exit(2);
}
const workspace = new Workspace();
process.on("exit", () => workspace.close());
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
const builds = [await startBuild(workspace, first, "A-"), await startBuild(workspace, second, "B-")];
for (const operation of OPERATIONS) {
  const samples: [Sample[], Sample[]] = [[], []];
  for (const warmUp of builds) await warmUp(operation);
  for (let round = 0; round < Number(rounds); round++)
    for (const at of round % 2 === 0 ? [0, 1] : [1, 0]) samples[at]!.push(await builds[at]!(operation));
  console.log(`${operation}, requests per second: ${summary(...samples, "perSecond")}`);
  console.log(`${operation}, µs of server CPU time per request: ${summary(...samples, "cpuUs")}`);
}
process.exit(0);
