import { execFileSync } from "node:child_process";
import { KEY_SPACE, type Load, type LoadSummary, VALUE_BYTES } from "../harness/kv-cluster.ts";
import { runForJson } from "../harness/run-program.ts";
import type { Workspace } from "../harness/workspace.ts";

/** What `kv_client --output json bench` prints, as far as it matters here. */
interface BenchReport extends LoadSummary {
  readonly completed: number;
  readonly errors: number;
  readonly notFound: number;
}

const putFlags = new Map<string, string[]>();

/** Returns the flags with which `bench put` replaces its keys and leaves them. Releases up to 1.4 need none. */
function putFlagsOf(kvClient: readonly string[]): string[] {
  return putFlags.getOrInsertComputed(kvClient.join(" "), () => {
    const help = execFileSync(process.execPath, [...kvClient, "help", "bench"], { encoding: "utf8" });
    return help.includes("--overwrite") ? ["--overwrite"] : [];
  });
}

/** @param kvClient  the program, and the flags that it is always given */
export async function sendLoad(
  workspace: Workspace,
  kvClient: readonly string[],
  addresses: string,
  load: Load,
): Promise<LoadSummary> {
  const flags = {
    clients: load.clients,
    connections: load.connections,
    total: load.total,
    "value-size": VALUE_BYTES,
    "key-space": KEY_SPACE,
    ...(load.keyBytes !== undefined && { "key-size": load.keyBytes }),
  };
  const args = Object.entries(flags).flatMap(([flag, value]) => [`--${flag}`, String(value)]);
  if (load.target === "leader") args.push("--target-leader");
  if (load.operation === "put") args.push(...putFlagsOf(kvClient));
  const common = [...kvClient, "--server", addresses, "--output", "json"];
  const command = [...common, "bench", load.operation, ...args];
  const report = await runForJson<BenchReport>(workspace, process.execPath, command);
  if (report.completed !== load.total || report.errors > 0 || report.notFound > 0) {
    throw new Error(`kv_client bench did not do what it should: ${JSON.stringify(report)}`);
  }
  return report;
}
