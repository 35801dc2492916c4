import { join } from "node:path";
import type { KvCluster } from "../harness/kv-cluster.ts";
import { runProgram } from "../harness/run-program.ts";
import { formatNumber } from "../harness/table.ts";
import { ROOT } from "../harness/workers.ts";
import type { Workspace } from "../harness/workspace.ts";
import { secondsSince } from "./phases.ts";

const EXPECTED = "OK (replicated to 3 nodes)\nHello World\nHello World\n";

/**
 * Runs the README's failover, with the leader in the place of server 1. That server stays down.
 * @throws Error if a command fails, or prints something else than the README shows
 */
export async function runTranscript(workspace: Workspace, servers: KvCluster): Promise<string> {
  const leader = await servers.leader();
  const addresses = servers.addresses.split(",");
  const kvClient = (offset: number, ...args: string[]): Promise<string> => {
    const server = addresses[(leader + offset) % addresses.length];
    return runProgram(workspace, process.execPath, [
      join(ROOT, "bin", "kv_client"),
      `--server=${server}`,
      ...args,
    ]);
  };
  const startMs = performance.now();
  let output = await kvClient(0, "put", "mykey", "Hello World");
  output += await kvClient(1, "get", "mykey");
  await servers.end(leader, "SIGKILL");
  output += await kvClient(2, "get", "mykey");
  if (output !== EXPECTED) throw new Error(`the commands printed ${JSON.stringify(output)}`);
  return `the README's output, in ${formatNumber(secondsSince(startMs))} s`;
}
