/**
 * `npm start`: three servers on this machine, until Ctrl-C. With `--engine=etcd` they are gateways to an etcd
 * that is started with them.
 */

import { type ChildProcess, spawn } from "node:child_process";
import { createServer } from "node:net";
import { dirname, join, relative } from "node:path";
import { fileURLToPath } from "node:url";
import { closing } from "../base/closing.ts";
import { HAS_LOCK_SOCKETS } from "../base/os/lock-sockets.ts";
import { KvV1Client } from "../kv/gen/kv.ts";
import { processClock } from "../kv/platform/process-clock.ts";
import { sleep } from "../kv/platform/sleep.ts";
import { RpcClient, RpcError, tcpTransport } from "../oncrpc/index.ts";
import { isEtcdInstalled, LOCAL_ETCD_PORTS, LOCAL_ETCD_URL, startLocalEtcd } from "./local-etcd.ts";
import { sayLine } from "./operator-output.ts";
import { onStop } from "./signals.ts";

const PORTS = [9001, 9002, 9003] as const;
/** A server's HTTP port is its RPC port plus this offset. */
const HTTP_PORT_STEP = 100;
const BIN = join(dirname(fileURLToPath(import.meta.url)), "..", "..", "bin");
const END_WITH_PARENT = new URL("./end-with-parent.js", import.meta.url).href;
/** The etcd of a Linux distribution is often too old for production, but good enough for a trial. */
const ACCEPT_UNSAFE_ETCD = "--etcd-accept-unsafe-version";
const LEADER_POLL_MS = 50;
const PARENT_POLL_MS = 1_000;

interface Server {
  readonly id: number;
  readonly port: number;
  readonly process: ChildProcess;
  /** Resolves when the process has ended. */
  readonly ended: Promise<void>;
}

const ENGINE = process.argv.slice(2).join("=") || "--engine=sundial";
const WITH_ETCD = ENGINE === "--engine=etcd";

let phase: "starting" | "up" | "stopping" = "starting";

function startServer(port: number, index: number): Server {
  const id = index + 1;
  const peers = PORTS.map((one) => `localhost:${one}`);
  const http = `--http=${port + HTTP_PORT_STEP}`;
  const engine = WITH_ETCD
    ? [ENGINE, `--etcd=${LOCAL_ETCD_URL}`, ACCEPT_UNSAFE_ETCD, `--port=${port}`]
    : [`--id=${id}`, `--port=${port}`, `--peers=${peers.join(",")}`];
  const args = [join(BIN, "kv_server"), ...engine, http, "--http-data"];
  const child = spawn(process.execPath, ["--import", END_WITH_PARENT, ...args], {
    stdio: ["ignore", "inherit", "inherit", "ipc"],
  });
  const ended = new Promise<void>((resolve) => {
    child.once("exit", (code, signal) => {
      resolve();
      reportEnd(id, signal ?? `exit code ${code}`, args);
    });
  });
  return { id, port, process: child, ended };
}

/** The ports that are in use. */
async function takenPorts(ports: readonly number[]): Promise<number[]> {
  const isTaken = await Promise.all(ports.map(isPortTaken));
  return ports.filter((_, index) => isTaken[index]);
}

function isPortTaken(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once("error", () => resolve(true));
    probe.listen({ port, host: "127.0.0.1", exclusive: true }, () => probe.close(() => resolve(false)));
  });
}

function reportEnd(id: number, how: string, args: readonly string[]): void {
  if (phase === "stopping") return;
  if (phase === "starting") {
    sayLine(`server ${id} could not start (${how}), so the others are stopped, too`);
    return;
  }
  const command = [relative(process.cwd(), args[0]!), ...args.slice(1)].join(" ");
  sayLine(`server ${id} has ended (${how}); the others keep running. To start it again: ${command}`);
}

/** Returns the leader's id according to one server, or 0 if that server knows no leader or does not respond yet. */
async function askForLeader(port: number): Promise<number> {
  await using rpc = closing(new RpcClient(tcpTransport({ host: "localhost", port }), { timeoutMs: 1_000 }));
  try {
    return (await new KvV1Client(rpc).status()).status.leader;
  } catch (error) {
    if (error instanceof RpcError) return 0;
    throw error;
  }
}

/** Waits until all servers follow the same leader. Returns false when one ended instead. */
async function formed(servers: readonly Server[]): Promise<boolean> {
  while (servers.every((server) => server.process.exitCode === null && server.process.signalCode === null)) {
    const leaders = await Promise.all(servers.map((server) => askForLeader(server.port)));
    if (leaders[0] !== 0 && leaders.every((leader) => leader === leaders[0])) return true;
    await sleep(processClock, LEADER_POLL_MS);
  }
  return false;
}

async function stopAll(servers: readonly Server[]): Promise<void> {
  phase = "stopping";
  for (const server of servers) server.process.kill("SIGTERM");
  await Promise.all(servers.map((server) => server.ended));
}

/**
 * Calls `callback` when the parent npm process ends, since npm cannot forward kill -9. It does nothing outside npm,
 * where this process is allowed to outlive its parent.
 */
function whenNpmEnds(callback: () => void): void {
  if (process.env["npm_lifecycle_event"] !== "start") return;
  const parent = process.ppid;
  const look = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(look);
    callback();
  }, PARENT_POLL_MS);
  look.unref();
}

function sayWhatNext(servers: readonly Server[]): void {
  const client = relative(process.cwd(), join(BIN, "kv_client"));
  const what = WITH_ETCD
    ? "Three gateways are up, in front of an etcd with its data in ./kv_data"
    : "Three servers are up, with their data in ./kv_data";
  const etcdctl = WITH_ETCD ? `\n  etcdctl --endpoints=${LOCAL_ETCD_URL} get mykey` : "";
  const risk = WITH_ETCD
    ? `\nFor this trial, they accept a release of etcd with known bugs (${ACCEPT_UNSAFE_ETCD}).`
    : "";
  console.log(`
${what}. In another terminal, try:

  ${client} --server=localhost:9003 put mykey "Hello World"
  ${client} --server=localhost:9002 get mykey${etcdctl}
  kill -9 ${servers[2]!.process.pid}
  ${client} --server=localhost:9001 get mykey
  ${client} status
  ${client} --help
  curl localhost:${PORTS[1] + HTTP_PORT_STEP}/v1/keys/mykey

The kill command crashes server 3; the others keep running.
See how they are doing at http://localhost:${PORTS[0] + HTTP_PORT_STEP}/
Their keys can be read and changed there too, by anybody on this machine (--http-data).${risk}
Ctrl-C stops all three.
`);
}

async function main(): Promise<void> {
  if (!WITH_ETCD && ENGINE !== "--engine=sundial") {
    sayLine(
      "npm start takes no arguments but --engine=etcd; bin/kv_server starts one server, on a port that you choose",
    );
    process.exitCode = 2;
    return;
  }
  if (!WITH_ETCD && !HAS_LOCK_SOCKETS) {
    sayLine("npm start: a server cannot store data on Windows; run npm ci and npm start in WSL");
    process.exitCode = 2;
    return;
  }
  // Check the ports first. Otherwise, the servers of another `npm start` would be mistaken for ours.
  const own = await takenPorts(WITH_ETCD ? [...PORTS, ...LOCAL_ETCD_PORTS] : PORTS);
  const taken = own.length > 0 ? own : await takenPorts(PORTS.map((port) => port + HTTP_PORT_STEP));
  if (taken.length > 0) {
    const ports = taken.length === 1 ? `port ${taken[0]} is` : `ports ${taken.join(" and ")} are`;
    sayLine(`npm start: ${ports} in use, perhaps by another npm start; stop that first`);
    process.exitCode = 1;
    return;
  }
  if (WITH_ETCD && !isEtcdInstalled()) {
    sayLine(
      "npm start: there is no etcd on the PATH; on Debian and Ubuntu: apt-get install etcd-server etcd-client",
    );
    process.exitCode = 1;
    return;
  }
  const etcd = WITH_ETCD ? startLocalEtcd() : undefined;
  const etcdEnded = etcd === undefined ? [] : [etcd.ended];
  const servers = PORTS.map(startServer);
  // Keep handling signals after the first. Ctrl-C arrives from both the terminal and npm, and the duplicate must not
  // end this process before the servers.
  const interrupted = new Promise<"interrupted">((resolve) => {
    onStop(() => resolve("interrupted"));
    whenNpmEnds(() => resolve("interrupted"));
  });
  const allEnded = Promise.all(servers.map((server) => server.ended));
  const start = await Promise.race([formed(servers), interrupted, ...etcdEnded]);
  let end: unknown = start;
  if (start === true) {
    phase = "up";
    sayWhatNext(servers);
    end = await Promise.race([interrupted, allEnded, ...etcdEnded]);
  }
  await stopAll(servers);
  await etcd?.stop();
  process.exitCode = end === "interrupted" ? 0 : 1;
}

await main();
