import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import { KvClient } from "../src/kv/index.ts";
import type { Comparison } from "./harness/comparison.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { runProgram } from "./harness/run-program.ts";
import { ROOT } from "./harness/workers.ts";
import type { Workspace } from "./harness/workspace.ts";
import { SundialCluster } from "./sundial/sundial-cluster.ts";

const VALUE = "v".repeat(100);
const BATCH_PAIRS = 500;
const BATCHES_AT_ONCE = 4;
/** Makes a program write its peak memory to the file that PEAK names. */
const PEAK = `--import=data:text/javascript,import fs from "node:fs"; process.on("exit", () => fs.writeFileSync(process.env.PEAK, String(process.resourceUsage().maxRSS)))`;

/** `kv_client export` and `import` beside the library's own scans and transactions, on the same three servers. */
export const moving: Part = {
  name: "moving",
  run: async ({ workspace, quick, progress }: PartContext): Promise<PartReport> => {
    const pairs = quick ? 2_000 : 1_000_000;
    const rounds = quick ? 1 : 3;
    const cluster = await SundialCluster.start(workspace);
    const server = cluster.addresses.split(",")[await cluster.leader()]!;
    const kv = new KvClient({ servers: [server], timeoutMs: 60_000 });
    const directory = workspace.subdirectory("moving");
    const file = join(directory, "pairs.jsonl");
    const figures: Record<string, number[]> = {
      load: [],
      scan: [],
      export: [],
      import: [],
      exportMb: [],
      importMb: [],
    };
    const timed = async (name: string, work: () => Promise<unknown>): Promise<void> => {
      const startMs = performance.now();
      await work();
      figures[name]!.push((1_000 * pairs) / (performance.now() - startMs));
    };
    const command = async (name: string, ...args: string[]): Promise<void> => {
      const { seconds, peakMb } = await measureCommand(workspace, { root: ROOT, server, directory }, [
        name,
        file,
        ...args,
      ]);
      figures[name]!.push(pairs / seconds);
      figures[`${name}Mb`]!.push(peakMb);
    };
    for (let round = 0; round < rounds; round++) {
      progress(`moving ${pairs} pairs, round ${round + 1}`);
      const prefix = `${round}/`;
      await timed("load", () => load(kv, prefix, pairs));
      await timed("scan", () => requirePairs(kv, prefix, pairs));
      await command("export", `--prefix=${prefix}`);
      await command("import", "--add-prefix=i");
      await requirePairs(kv, `i${prefix}`, pairs);
    }
    kv.close();
    await cluster.stop();
    const comparisons = Object.entries({ export: "scan", import: "load" }).flatMap(
      ([name, peer]): Comparison[] => [
        {
          benchmark: `kv_client ${name}`,
          unit: "pairs/s",
          sundial: figures[name]!,
          peer: figures[peer]!,
          peerName: `KvClient, ${peer}`,
          target: { kind: "atLeast", ratio: 0.5 },
        },
        {
          benchmark: `kv_client ${name}, peak memory`,
          unit: "MB",
          sundial: figures[`${name}Mb`]!,
          peer: [],
          peerName: "",
          target: { kind: "within", value: 200 },
        },
      ],
    );
    const measured = `moving: ${pairs} pairs of ${VALUE.length} bytes, a file of ${Math.round(statSync(file).size / 1e6)} MB; the library loads ${BATCHES_AT_ONCE} transactions of ${BATCH_PAIRS} at a time`;
    return { comparisons, measured: [measured], missing: [] };
  },
};

interface CommandCost {
  readonly seconds: number;
  readonly peakMb: number;
}

/** Runs the kv_client of the build in `root`. It writes a temporary file into `directory`. */
async function measureCommand(
  workspace: Workspace,
  { root, server, directory }: Readonly<Record<"root" | "server" | "directory", string>>,
  args: readonly string[],
): Promise<CommandCost> {
  const peakFile = join(directory, "peak");
  const line = [PEAK, join(root, "bin", "kv_client"), `--server=${server}`, "--timeout=60s", ...args];
  const startMs = performance.now();
  await runProgram(workspace, process.execPath, line, { env: { PEAK: peakFile } });
  const seconds = (performance.now() - startMs) / 1_000;
  return { seconds, peakMb: (Number(readFileSync(peakFile, "utf8")) * 1_024) / 1e6 };
}

async function load(kv: KvClient, prefix: string, pairs: number): Promise<void> {
  let next = 0;
  const write = async (): Promise<void> => {
    while (next < pairs) {
      const txn = kv.txn();
      for (let count = 0; count < BATCH_PAIRS && next < pairs; count++)
        txn.put(`${prefix}${String(next++).padStart(10, "0")}`, VALUE);
      await txn.commit();
    }
  };
  await Promise.all(Array.from({ length: BATCHES_AT_ONCE }, write));
}

async function requirePairs(kv: KvClient, prefix: string, pairs: number): Promise<void> {
  let bytes = 0;
  for await (const { value } of kv.scan({ prefix })) bytes += value.length;
  if (bytes !== pairs * VALUE.length) throw new Error(`the values under ${prefix} have ${bytes} bytes`);
}
