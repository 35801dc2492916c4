/**
 * Measures the bulk commands of kv_client: `npx tsx bench/bulk.ts KEYS… [--against DIRECTORY] [--rounds N]`.
 *
 * For each number of keys, it prints the median time and the client's highest peak memory. With `--against`, it measures
 * only import and export, for this build and the one in DIRECTORY in turns. Every round has three new servers.
 */
import { join, resolve } from "node:path";
import { parseArgs } from "node:util";
import { KvClient } from "../src/kv/index.ts";
import { median } from "./harness/median.ts";
import { ROOT } from "./harness/workers.ts";
import { Workspace } from "./harness/workspace.ts";
import { type CommandCost, load, measureCommand, requirePairs } from "./moving.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

interface Round {
  readonly root: string;
  readonly label: string;
  readonly keys: number;
  readonly isComparison: boolean;
}

async function runRound(
  workspace: Workspace,
  { root, label, keys, isComparison }: Round,
): Promise<Map<string, CommandCost>> {
  const cluster = await SundialCluster.start(workspace, root, label);
  const server = cluster.addresses.split(",")[await cluster.leader()]!;
  const kv = new KvClient({ servers: [server], timeoutMs: 60_000 });
  const directory = workspace.subdirectory(`${label}files`);
  const costs = new Map<string, CommandCost>();
  const measure = async (name: string, ...args: string[]): Promise<void> => {
    costs.set(name, await measureCommand(workspace, { root, server, directory }, args));
  };
  const requireCounts = async (underA: number, underB: number): Promise<void> => {
    await requirePairs(kv, "k/a/", underA);
    await requirePairs(kv, "k/b/", underB);
  };
  await load(kv, "k/a/", keys);
  if (isComparison) {
    const file = join(directory, "pairs.jsonl");
    await measure("export", "export", file);
    await measure("import, new keys", "import", file, "--add-prefix=k/b/");
    await measure("import, unchanged", "import", file);
    await requireCounts(keys, keys);
  } else {
    const { revision } = await kv.range({ limit: 1 });
    await measure("mv", "mv", "--prefix", "k/a/", "k/b/", "--batches");
    await requireCounts(0, keys);
    await measure("rollback of the mv", "rollback", "--prefix=k/", `--to=${revision}`);
    await requireCounts(keys, 0);
  }
  kv.close();
  await cluster.stop();
  return costs;
}

async function main(): Promise<void> {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: { against: { type: "string" }, rounds: { type: "string", default: "1" } },
  });
  const sizes = positionals.map(Number);
  const rounds = Number(values.rounds);
  if (sizes.length === 0 || ![...sizes, rounds].every((number) => Number.isInteger(number) && number > 0))
    throw new Error("usage: npx tsx bench/bulk.ts KEYS… [--against DIRECTORY] [--rounds N]");
  const builds = [{ name: "this build", root: ROOT }];
  if (values.against !== undefined) builds.push({ name: "other build", root: resolve(values.against) });
  const workspace = new Workspace();
  let clusters = 0;
  for (const keys of sizes) {
    const results = new Map<string, CommandCost[]>();
    for (let round = 0; round < rounds; round++)
      for (const { name, root } of round % 2 === 0 ? builds : builds.toReversed()) {
        const costs = await runRound(workspace, {
          root,
          label: `${clusters++}-`,
          keys,
          isComparison: builds.length > 1,
        });
        for (const [command, cost] of costs) {
          const title = `${command} (${name})`;
          results.set(title, [...(results.get(title) ?? []), cost]);
        }
      }
    for (const [title, costs] of [...results].sort()) {
      const seconds = median(costs.map((cost) => cost.seconds))!;
      const peakMb = Math.max(...costs.map((cost) => cost.peakMb));
      console.log(
        `${title.padEnd(32)} ${keys} keys  ${seconds.toFixed(2)} s  ${((1e6 * seconds) / keys).toFixed(1)} µs/key  ${peakMb.toFixed(0)} MB`,
      );
    }
  }
}

try {
  await main();
  process.exit(0);
} catch (error) {
  console.error(error instanceof Error ? error.message : error);
  process.exit(2);
}
