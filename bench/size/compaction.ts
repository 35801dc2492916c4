/**
 * What clients notice of compaction: `npx tsx bench/size/compaction.ts [CHANGES]`, some two minutes.
 *
 * Three servers get so many changes of some keys, then 64 clients write all the time. Their p99 is measured without compaction, and from
 * the moment on in which all that history is compacted until it is gone from the disk.
 */
import { KvClient } from "../../src/kv/index.ts";
import { KEY_SPACE, type Load } from "../harness/kv-cluster.ts";
import { median } from "../harness/median.ts";
import { Workspace } from "../harness/workspace.ts";
import { SundialCluster } from "../sundial/sundial-cluster.ts";

const CHANGES = Number(process.argv[2] ?? 1_000_000);
const ROUNDS = 9;
const FILL: Load = { operation: "put", clients: 1_000, connections: 100, total: CHANGES, target: "leader" };
const LOAD: Load = { operation: "put", clients: 64, connections: 8, total: 40_000, target: "leader" };

async function p99s(
  cluster: SundialCluster,
  isDone: (rounds: number) => boolean | Promise<boolean>,
): Promise<number[]> {
  const measured: number[] = [];
  do measured.push((await cluster.load(LOAD)).p99Ms);
  while (!(await isDone(measured.length)));
  return measured;
}

async function main(): Promise<void> {
  const workspace = new Workspace();
  process.on("exit", () => workspace.close());
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
  const cluster = await SundialCluster.start(workspace);
  const kv = new KvClient({ servers: cluster.addresses.split(",") });
  await cluster.load(FILL);
  const before = await p99s(cluster, (rounds) => rounds === ROUNDS);
  const { revision } = await kv.put("bench-end", "");
  const historyBytes = async (): Promise<number> => (await kv.settings()).historyBytes.used;
  const bytesOfChange = (await historyBytes()) / (revision - KEY_SPACE);
  await kv.compact(revision);
  // Done when history is no more than what the rounds themselves have added.
  const during = await p99s(
    cluster,
    async (rounds) => (await historyBytes()) / bytesOfChange < rounds * LOAD.total + KEY_SPACE,
  );
  const text = (values: readonly number[]): string => values.map((ms) => ms.toFixed(1)).join(", ");
  console.log(`p99 before: ${text(before)} ms; while ${CHANGES} changes are compacted: ${text(during)} ms`);
  console.log(`medians: ${(median(during)! / median(before)!).toFixed(2)} times`);
  process.exit(0);
}

await main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
});
