import { existsSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { delimiter, join } from "node:path";
import { text } from "node:stream/consumers";
import { freePorts } from "../../../test/support/free-ports.ts";
import { SERVERS } from "../../harness/kv-cluster.ts";
import { runProgram } from "../../harness/run-program.ts";
import { findTool } from "../../harness/tool.ts";
import { pollServers, type Rival, type Servers, serversOfProcesses } from "../../harness/work-servers.ts";
import type { Workspace } from "../../harness/workspace.ts";
import { buildRivalLoad, INSTALL_GO } from "../rival-load/rival-load.ts";

const JAR = "/usr/share/java/zookeeper.jar";
const LOGGER_JAR = "/usr/share/java/slf4j-simple.jar";
const DIRECTORY = "zookeeper";
const STATUS_TIMEOUT_MS = 2_000;

/** Unlike `zkServer.sh`, these arguments do not start a JMX agent. */
const JAVA_ARGS = [
  "-Xms1g",
  "-Xmx1g",
  // A killed JVM would leave the file with its counters in /tmp.
  "-XX:-UsePerfData",
  "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn",
  "-cp",
  [JAR, LOGGER_JAR].join(delimiter),
  "org.apache.zookeeper.server.quorum.QuorumPeerMain",
];

/** The timing is that of ZooKeeper's sample configuration. */
const SETTINGS = [
  "tickTime=2000",
  "initLimit=10",
  "syncLimit=5",
  "forceSync=yes",
  "clientPortAddress=127.0.0.1",
  "admin.enableServer=false",
];

/** Returns Debian's ZooKeeper, or one line that says what to install for it. */
export async function prepareZooKeeper(workspace: Workspace): Promise<Rival | string> {
  const java = findTool("java");
  if (java === undefined || !existsSync(JAR)) return "ZooKeeper: apt install zookeeper";
  const about = await runProgram(workspace, java, [
    "-cp",
    JAR,
    "org.apache.zookeeper.version.VersionInfoMain",
  ]);
  const version = /\d+\.\d+\.\d+/.exec(about)![0];
  try {
    const load = await buildRivalLoad(workspace);
    return {
      name: `ZooKeeper ${version.replace(/\.\d+$/, "")}`,
      measured:
        `ZooKeeper ${version}, 3 servers, forceSync, 1 GiB heap, driven by go-zookeeper over 8 connections; ` +
        "its reads are not linearizable, and it keeps no history",
      start: () => start(workspace, java, load),
    };
  } catch (error) {
    return `ZooKeeper's Go client: ${INSTALL_GO} (${(error as Error).message})`;
  }
}

async function start(workspace: Workspace, java: string, load: string): Promise<Servers> {
  const ports = await freePorts(3 * SERVERS);
  const clientPorts = ports.slice(0, SERVERS);
  const quorumPorts = ports.slice(SERVERS, 2 * SERVERS);
  const electionPorts = ports.slice(2 * SERVERS);
  const members = quorumPorts.map((port, at) => `server.${at + 1}=127.0.0.1:${port}:${electionPorts[at]}`);
  const processes = clientPorts.map((port, at) => {
    const name = `zookeeper-${at + 1}`;
    const directory = workspace.subdirectory(join(DIRECTORY, name));
    const file = join(directory, "zoo.cfg");
    writeFileSync(file, [...SETTINGS, `dataDir=${directory}`, `clientPort=${port}`, ...members].join("\n"));
    writeFileSync(join(directory, "myid"), String(at + 1));
    return workspace.start(name, java, [...JAVA_ARGS, file]);
  });
  const leaderPort = await pollServers("ZooKeeper: a leader and two followers", processes, async () => {
    const modes = await Promise.all(clientPorts.map(modeOf));
    return modes.includes(undefined) ? undefined : clientPorts[modes.indexOf("leader")];
  });
  return serversOfProcesses(workspace, processes, DIRECTORY, [load, "zookeeper", `127.0.0.1:${leaderPort}`]);
}

/** Returns a server's role, or undefined if it does not serve clients yet. */
async function modeOf(port: number): Promise<string | undefined> {
  const socket = connect({ host: "127.0.0.1", port, signal: AbortSignal.timeout(STATUS_TIMEOUT_MS) });
  socket.write("srvr");
  return /^Mode: (\w+)/m.exec(await text(socket))?.[1];
}
