/**
 * The smallest memory limit that three servers survive: `npm run bench -- memory-limit [MIB…]`. Each limit takes
 * about a minute, and the first failure ends the run.
 */
import { join } from "node:path";
import { SERVERS, VALUE_BYTES } from "../harness/kv-cluster.ts";
import { poll } from "../harness/poll.ts";
import { runProgram } from "../harness/run-program.ts";
import { runWork, type Work } from "../harness/work.ts";
import { kvWork } from "../harness/work-servers.ts";
import { buildWorkers, ROOT } from "../harness/workers.ts";
import { selectWorkloads, workOf } from "../harness/workloads.ts";
import { SundialCluster } from "../sundial/sundial-cluster.ts";
import { LimitedWorkspace } from "./limited-workspace.ts";

const MIB = 2 ** 20;
const DEFAULT_LIMITS_MIB = [192, 160, 144, 128];
const STEADY: Work = workOf(selectWorkloads(["steady"])[0]!, { warmUpMs: 0, measureMs: 45_000 });
/** These keys fill more than two log segments, so a server that misses them needs a snapshot. */
const FILL: Work = {
  kind: "bulk",
  prefix: "fill/",
  keys: 150_000,
  valueBytes: VALUE_BYTES,
  clients: 1,
  warmUpMs: 0,
  measureMs: 0,
};
const SERVER_FLAGS = ["--log-retain-mib=1"];
const SNAPSHOT_TIMEOUT_MS = 60_000;

/** Runs all steps, and prints the servers' memory after each. Throws if a step fails. */
async function runSteps(workspace: LimitedWorkspace): Promise<void> {
  const cluster = await SundialCluster.start(workspace, { flags: SERVER_FLAGS });
  const leader = await cluster.leader();
  const address = cluster.addresses.split(",")[leader]!;
  const report = async (step: string): Promise<void> => {
    await cluster.leader();
    const memory = cluster.memoryBytes().map((bytes) => Math.round(bytes / MIB));
    console.log(`  after ${step}: ${memory.join(", ")} MiB without mapped files`);
  };

  await runWork(workspace, kvWork(ROOT, address), STEADY, []);
  await report("the steady load");

  const follower = (leader + 1) % SERVERS;
  await cluster.end(follower, "SIGTERM");
  await runWork(workspace, kvWork(ROOT, address), FILL, []);
  cluster.restart(follower);
  await poll("a snapshot", SNAPSHOT_TIMEOUT_MS, () =>
    workspace.kills() > 0 || workspace.output().includes("now has the snapshot") ? true : undefined,
  );
  await report("a snapshot for a follower");

  const backup = ["snapshot", "save", join(workspace.directory, "backup"), `--server=${address}`];
  await runProgram(workspace, process.execPath, [join(ROOT, "bin", "kv_client"), ...backup]);
  await report("a backup");
}

async function survives(limitMib: number): Promise<boolean> {
  const workspace = new LimitedWorkspace(limitMib * MIB);
  const interrupt = (): void => void workspace.remove().finally(() => process.exit(1));
  process.on("SIGINT", interrupt).on("SIGTERM", interrupt);
  console.log(`${limitMib} MiB`);
  try {
    await buildWorkers(workspace);
    await runSteps(workspace);
    console.log("  survived");
    return true;
  } catch (error) {
    // Any other failure says nothing about the limit.
    if (workspace.kills() === 0) throw error;
    console.log("  the kernel has killed a server");
    return false;
  } finally {
    process.off("SIGINT", interrupt).off("SIGTERM", interrupt);
    await workspace.remove();
  }
}

const limitsMib = process.argv.length > 2 ? process.argv.slice(2).map(Number) : DEFAULT_LIMITS_MIB;
if (!limitsMib.every((limit) => Number.isInteger(limit) && limit > 0))
  throw new Error(`limits must be positive numbers of MiB; got ${process.argv.slice(2).join(" ")}`);
for (const limitMib of limitsMib) if (!(await survives(limitMib))) break;
