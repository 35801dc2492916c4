import { readdirSync, readFileSync } from "node:fs";
import { resolve } from "node:path";
import { KV_SERVER } from "../../test/support/child-programs.ts";
import { RealCluster } from "../../test/support/real-cluster.ts";
import { sleep } from "../harness/poll.ts";
import { printTable } from "./report.ts";

/** Excludes the first checkpoint, and the garbage collections that follow the start. */
const SETTLE_MS = 20_000;

/** Runs both builds at the same time, so that other work on the machine affects them equally. */
export async function measureIdleCpu(otherRoot: string, { seconds }: { seconds: number }): Promise<void> {
  const [own, other] = await Promise.all([
    cpuMsPerSecond(KV_SERVER, seconds),
    cpuMsPerSecond(resolve(otherRoot, "bin/kv_server"), seconds),
  ]);
  printTable(
    ["three idle servers", "this build", "other build", "ratio"],
    [["CPU time, in ms per second", own.toFixed(2), other.toFixed(2), `${(own / other).toFixed(2)}x`]],
  );
}

async function cpuMsPerSecond(executable: string, seconds: number): Promise<number> {
  const cluster = await RealCluster.start({ executable });
  const usedMs = (): number => cluster.servers.reduce((sum, { pid }) => sum + cpuMsOf(pid), 0);
  try {
    await sleep(SETTLE_MS);
    const beforeMs = usedMs();
    await sleep(1_000 * seconds);
    return (usedMs() - beforeMs) / seconds;
  } finally {
    await cluster.stop();
  }
}

/** Reads the scheduler's nanoseconds, because the 10 ms units of /proc/PID/stat are too coarse for an idle process. */
function cpuMsOf(pid: number): number {
  return readdirSync(`/proc/${pid}/task`)
    .map((thread) => Number.parseInt(readFileSync(`/proc/${pid}/task/${thread}/schedstat`, "utf8"), 10))
    .reduce((sum, nanoseconds) => sum + nanoseconds / 1e6, 0);
}
