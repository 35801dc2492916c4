/**
 * What history costs, for the choice of `history-size`: `npm run bench -- history`, some five minutes and
 * 25 GB of disk. Three servers without a limit get changes of 10,000 keys with values of 1 kB.
 */
import { rmSync } from "node:fs";
import { join } from "node:path";
import { KvClient } from "../../src/kv/index.ts";
import type { Load } from "../harness/kv-cluster.ts";
import { poll } from "../harness/poll.ts";
import { runProgram } from "../harness/run-program.ts";
import { ROOT } from "../harness/workers.ts";
import { Workspace } from "../harness/workspace.ts";
import { SundialCluster } from "../sundial/sundial-cluster.ts";

const SIZES_MIB = [256, 1024, 4096];
const RESTART_TIMEOUT_MS = 300_000;
const LOAD: Load = {
  operation: "put",
  clients: 500,
  connections: 50,
  total: 90_000,
  target: "leader",
  valueBytes: 1_000,
};

async function secondsOf(work: Promise<unknown>): Promise<string> {
  const beganMs = performance.now();
  await work;
  return ((performance.now() - beganMs) / 1_000).toFixed(1);
}

const workspace = new Workspace();
process.on("exit", () => workspace.close());
for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
const cluster = await SundialCluster.start(workspace);
const kv = new KvClient({ servers: cluster.addresses.split(",") });
await kv.changeSettings({ historyBytes: null });
const file = join(workspace.directory, "backup");
const save = [`--server=${cluster.addresses}`, "snapshot", "save", file];
const historyMib = async (): Promise<number> => Math.round((await kv.settings()).historyBytes.used / 2 ** 20);

console.log(
  "| history, MiB | changes | disk, MiB | memory, MiB | backup, s | restart, s |\n|--:|--:|--:|--:|--:|--:|",
);
let changes = 0;
for (const mib of SIZES_MIB) {
  for (; (await historyMib()) < mib; changes += LOAD.total) await cluster.load(LOAD);
  const sizes = [cluster.diskBytes(), cluster.memoryBytes()].map((all) =>
    Math.round(Math.max(...all) / 2 ** 20),
  );
  const backup = await secondsOf(runProgram(workspace, join(ROOT, "bin", "kv_client"), save));
  rmSync(file);
  await cluster.end(0, "SIGTERM");
  cluster.restart(0);
  const isServing = async (): Promise<true | undefined> => (await cluster.isServing(0)) || undefined;
  const restart = await secondsOf(poll("the restarted server", RESTART_TIMEOUT_MS, isServing));
  const cells = [await historyMib(), changes, ...sizes].map((count) => count.toLocaleString("en-US"));
  console.log(`| ${[...cells, backup, restart].join(" | ")} |`);
}
process.exit();
