/**
 * One key that changes for ever: `npx tsx bench/size/one-key.ts [CHANGES]`, some ten minutes.
 *
 * Three servers with default settings. Prints what each takes on the disk and in memory after each tenth.
 */
import type { Load } from "../harness/kv-cluster.ts";
import { Workspace } from "../harness/workspace.ts";
import { SundialCluster } from "../sundial/sundial-cluster.ts";

const CHANGES = Number(process.argv[2] ?? 5_000_000);
const STEPS = 10;

async function main(): Promise<void> {
  const workspace = new Workspace();
  process.on("exit", () => workspace.close());
  for (const signal of ["SIGINT", "SIGTERM"] as const) process.on(signal, () => process.exit(1));
  const cluster = await SundialCluster.start(workspace);
  const load: Load = {
    ...{ operation: "put", clients: 1_000, connections: 100, total: CHANGES / STEPS, target: "leader" },
    keySpace: 1,
  };
  const megabytes = (bytes: readonly number[]): string =>
    bytes.map((one) => Math.round(one / 1e6)).join(", ");
  for (let step = 1; step <= STEPS; step++) {
    await cluster.load(load);
    const disk = megabytes(cluster.diskBytes());
    console.log(
      `${(CHANGES / STEPS) * step} changes: ${disk} MB on the disk, ${megabytes(cluster.memoryBytes())} MB in memory`,
    );
  }
  process.exit(0);
}

await main().catch((error: unknown) => {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
});
