import { join } from "node:path";
import { describeLoad } from "./cluster.ts";
import type { Comparison } from "./harness/comparison.ts";
import { freePorts } from "./harness/free-port.ts";
import { KEY_SPACE, type Load, type LoadSummary } from "./harness/kv-cluster.ts";
import type { Part, PartContext, PartReport } from "./harness/part.ts";
import { poll } from "./harness/poll.ts";
import { ROOT } from "./harness/workers.ts";
import { prepareEtcd } from "./peers/etcd/etcd.ts";
import { sendLoad } from "./sundial/send-load.ts";
import { prepareSundial } from "./sundial/sundial.ts";

const LOADS: readonly Load[] = (["put", "get"] as const).flatMap((operation) => [
  { operation, clients: 1, connections: 1, total: 1_000, target: "leader" },
  { operation, clients: 64, connections: 8, total: 20_000, target: "leader" },
]);
const WARM_UP: Load = { operation: "put", clients: 64, connections: 8, total: KEY_SPACE, target: "all" };
const ROUNDS = 3;
const QUICK_DIVISOR = 20;
const START_TIMEOUT_MS = 30_000;

/** What the way through `kv_server --engine=etcd` costs: the same loads go to one etcd cluster with and without it. */
export const gateway: Part = {
  name: "gateway",
  run: async ({ workspace, quick, progress }: PartContext): Promise<PartReport> => {
    await prepareSundial(workspace);
    const etcd = await prepareEtcd(workspace);
    if (typeof etcd === "string") return { comparisons: [], measured: [], missing: [etcd] };
    const members = await etcd.start();
    const [port] = await freePorts(1);
    const flags = ["--engine=etcd", `--etcd=${members.endpoints}`, `--port=${port}`];
    const running = workspace.start("gateway", process.execPath, [join(ROOT, "bin", "kv_server"), ...flags]);
    await poll(
      "the gateway",
      START_TIMEOUT_MS,
      async () => running.output().includes("listening") || undefined,
    );
    const through = (load: Load): Promise<LoadSummary> =>
      sendLoad(workspace, [join(ROOT, "bin", "kv_client")], `127.0.0.1:${port}`, { ...load, target: "all" });
    await members.load(WARM_UP);
    await through(WARM_UP);
    const comparisons: Comparison[] = [];
    for (const full of LOADS) {
      const load = quick ? { ...full, total: full.total / QUICK_DIVISOR } : full;
      const name = `gateway, ${describeLoad(load)}`;
      progress(name);
      const [ours, theirs]: [LoadSummary[], LoadSummary[]] = [[], []];
      for (let round = 0; round < (quick ? 1 : ROUNDS); round++) {
        ours.push(await through(load));
        theirs.push(await members.load(load));
      }
      const compared = (benchmark: string, unit: string, figure: keyof LoadSummary): Comparison => ({
        ...{ benchmark, unit, peerName: "etcd's client" },
        sundial: ours.map((summary) => summary[figure]),
        peer: theirs.map((summary) => summary[figure]),
      });
      comparisons.push(
        compared(name, `${load.operation}s/s`, "opsPerSecond"),
        compared(`${name}: median`, "ms", "p50Ms"),
      );
    }
    await running.stop("SIGKILL");
    await members.stop();
    return { comparisons, measured: [etcd.measured, "one gateway, driven by kv_client bench"], missing: [] };
  },
};
