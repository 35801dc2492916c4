import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePorts } from "../../../test/support/free-ports.ts";
import { buildGo, cachedProgram } from "../../harness/go-program.ts";
import { SERVERS } from "../../harness/kv-cluster.ts";
import { runProgram } from "../../harness/run-program.ts";
import { pollServers, type Rival, type Servers, serversOfProcesses } from "../../harness/work-servers.ts";
import { ROOT } from "../../harness/workers.ts";
import type { Workspace } from "../../harness/workspace.ts";
import { buildRivalLoad, INSTALL_GO } from "../rival-load/rival-load.ts";

const SOURCES = join(ROOT, "bench", "peers", "nats-server");
const MODULE = "github.com/nats-io/nats-server/v2";
const VERSION = new RegExp(`${MODULE} v(\\S+)`).exec(readFileSync(join(SOURCES, "go.mod"), "utf8"))![1]!;
const DIRECTORY = "nats";

/** Returns the pinned version of NATS, or one line that says what to install for it. */
export async function prepareNats(workspace: Workspace): Promise<Rival | string> {
  try {
    const server = await cachedProgram(`nats/nats-server-${VERSION}`, (output) =>
      buildGo(workspace, output, { module: SOURCES, main: MODULE }),
    );
    const load = await buildRivalLoad(workspace);
    return {
      name: `NATS ${VERSION.replace(/\.\d+$/, "")}`,
      measured:
        `NATS ${VERSION} KV, 3 replicas in files, sync_interval: always, driven by nats.go; ` +
        "its reads are not linearizable, and in these settings it keeps no history",
      start: () => start(workspace, server, load),
    };
  } catch (error) {
    return `NATS: ${INSTALL_GO} (${(error as Error).message})`;
  }
}

async function start(workspace: Workspace, server: string, load: string): Promise<Servers> {
  const addresses = (await freePorts(2 * SERVERS)).map((port) => `127.0.0.1:${port}`);
  const clientAddresses = addresses.slice(0, SERVERS);
  const routeAddresses = addresses.slice(SERVERS);
  const processes = clientAddresses.map((listen, at) => {
    const name = `nats-${at + 1}`;
    const directory = workspace.subdirectory(join(DIRECTORY, name));
    const config = {
      server_name: name,
      listen,
      jetstream: { store_dir: directory, sync_interval: "always" },
      cluster: {
        name: "bench",
        listen: routeAddresses[at],
        routes: routeAddresses.map((route) => `nats://${route}`),
      },
    };
    const file = join(directory, "nats.conf");
    writeFileSync(file, JSON.stringify(config, null, 2));
    return workspace.start(name, server, ["--config", file]);
  });
  const leader = await pollServers("NATS: a bucket with a leader", processes, async () => {
    const leaderName = (await runProgram(workspace, load, ["nats-bucket", clientAddresses[0]!])).trim();
    return clientAddresses[processes.findIndex(({ name }) => name === leaderName)];
  });
  return serversOfProcesses(workspace, processes, DIRECTORY, [load, "nats", leader]);
}
