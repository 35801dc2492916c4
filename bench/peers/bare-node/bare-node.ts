import { join } from "node:path";
import { freePorts } from "../../../test/support/free-ports.ts";
import { SERVERS } from "../../harness/kv-cluster.ts";
import { pollServers, type Rival, type Servers, serversOfProcesses } from "../../harness/work-servers.ts";
import { compiledPath } from "../../harness/workers.ts";
import type { Running, Workspace } from "../../harness/workspace.ts";

const DIRECTORY = "bare-node";

/** The limit for a replicated store in Node.js. `buildWorkers` compiles its programs. */
export function bareNode(workspace: Workspace): Rival {
  return {
    name: "bare Node",
    measured:
      "bare Node: an append that is synced to 2 of 3 files, without sessions, store, checksums or elections",
    start: () => start(workspace),
  };
}

async function start(workspace: Workspace): Promise<Servers> {
  const ports = (await freePorts(SERVERS)).map(String);
  const [leaderPort, ...followerPorts] = ports;
  const processes: Running[] = [];
  // The leader starts last, because it connects to the followers only once.
  for (const args of [...followerPorts.map((port) => [port]), ports]) {
    const file = join(workspace.subdirectory(DIRECTORY), `${args[0]}.log`);
    const program = compiledPath("peers/bare-node/server");
    const running = workspace.start("bare Node", process.execPath, [program, file, ...args]);
    processes.push(running);
    await pollServers(
      "bare Node: a server",
      [running],
      () => running.output().includes("listening") || undefined,
    );
  }
  const client = [process.execPath, compiledPath("peers/bare-node/client"), leaderPort!];
  return serversOfProcesses(workspace, processes, DIRECTORY, client);
}
