import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { KvStanding, type KvStatusRes } from "../../src/kv/gen/kv.ts";
import { KvClient, type KvClientOptions } from "../../src/kv/index.ts";
import { KV_CLIENT, KV_SERVER, type Outcome, run, start } from "./child-programs.ts";
import { eventually, HopelessError } from "./eventually.ts";
import { freePorts } from "./free-ports.ts";
import { RealServer, type RealServerOptions } from "./real-server.ts";
import type { Launch } from "./restartable-server.ts";
import { scratchDirectory } from "./scratch-directory.ts";

/** Where a server runs. */
export type Seat = Pick<RealServerOptions, "host" | "port" | "dataDir" | "wrapper" | "launch" | "flags"> & {
  /** Default: the seat's position, counted from 1. */
  readonly id?: number;
};

export interface RealClusterOptions {
  /** Default: 3. */
  readonly size?: number;
  /** Where each server runs, instead of on a free port of this machine. */
  readonly seats?: readonly Seat[];
  /** Further flags for every server. */
  readonly flags?: readonly string[];
  /** Flags for every server's Node.js. */
  readonly nodeFlags?: readonly string[];
  /** Default: this repository's `kv_server`. */
  readonly executable?: string;
  /** The parent of the data directories, which `stop` removes. Default: a new temporary directory. */
  readonly directory?: string;
}

const EXIT_CANNOT_LISTEN = 3;
const ATTEMPTS = 5;
const LOG_LINES = 30;

/** A test's cluster of `kv_server` processes, by default on free ports and in a temporary directory. */
export class RealCluster {
  /** The members, oldest first. A removed member stays in the list until `succeed` replaces it. */
  readonly servers: RealServer[];
  /** Other servers that `stop` must kill: variants, future members and former members. */
  readonly outsiders: RealServer[] = [];
  readonly directory: string;
  private readonly options: RealClusterOptions;
  private readonly clients = new Set<KvClient>();

  /** Creates a cluster without starting its servers. */
  static async prepare(options: RealClusterOptions = {}): Promise<RealCluster> {
    const { size = 3 } = options;
    const directory = options.directory ?? mkdtempSync(join(tmpdir(), "sundial-"));
    const seats = options.seats ?? localSeats(await freePorts(size), directory);
    return new RealCluster(clusterServers(seats, options), directory, options);
  }

  /** Starts servers without data, and waits until they have formed a cluster and agree on a leader. */
  static async start(options: RealClusterOptions = {}): Promise<RealCluster> {
    for (let attempt = 1; ; attempt++) {
      const cluster = await RealCluster.prepare(options);
      for (const server of cluster.servers) server.start();
      try {
        await cluster.leader();
        return cluster;
      } catch (error) {
        const ends = await cluster.stop();
        const isPortTaken = ends.some((end) => end?.code === EXIT_CANNOT_LISTEN);
        if (!isPortTaken || attempt === ATTEMPTS) throw cluster.explained(error);
      }
    }
  }

  private constructor(servers: RealServer[], directory: string, options: RealClusterOptions) {
    this.servers = servers;
    this.directory = directory;
    this.options = options;
  }

  /** Each server's `host:port`. */
  get addresses(): string[] {
    return this.servers.map((server) => server.address);
  }

  get running(): RealServer[] {
    return this.servers.filter((server) => server.isRunning);
  }

  /** The server with this id. */
  server(id: number): RealServer {
    const server = this.servers.find((one) => one.id === id);
    if (server === undefined) throw new Error(`there is no server ${id}`);
    return server;
  }

  others(server: RealServer): RealServer[] {
    return this.servers.filter((other) => other !== server);
  }

  /** Returns a copy of a server with some options changed, and adds it to `outsiders`. */
  variant(server: RealServer, changes: Partial<RealServerOptions>): RealServer {
    const { id, host, port, dataDir, flags, executable } = server;
    const made = new RealServer({ id, host, port, dataDir, flags, executable, ...changes });
    this.outsiders.push(made);
    return made;
  }

  /**
   * Adds a server as docs/operations/cluster.md describes: `kv_client member add`, and then the command that it prints.
   * @param port  Default: a free port
   */
  async add(port?: number): Promise<RealServer> {
    const at = port ?? (await freePorts(1))[0]!;
    const { code, stdout, stderr } = await this.kvClient("member", "add", `localhost:${at}`);
    if (code !== 0) throw new Error(`member add ended with ${code}: ${stdout}${stderr}`);
    const server = this.newcomer(stdout, { port: at });
    this.servers.push(server);
    server.start();
    return server;
  }

  /**
   * Creates a server from the command line that `kv_client member add` has printed.
   * @param printed  the output of `member add`
   * @param seat  where the server runs. By default, its data is in the cluster's directory.
   */
  newcomer(printed: string, seat: Partial<Seat> & Pick<Seat, "port">): RealServer {
    const command = /^ {2}kv_server --id=(\d+) (.*--join=\S+)$/m.exec(printed);
    if (command === null)
      throw new HopelessError(`member add does not say how to start the server: ${printed}`);
    const id = Number(command[1]);
    const { flags = [], nodeFlags = [], executable = KV_SERVER } = this.options;
    const told = command[2]!.split(" ").filter((flag) => !flag.startsWith("--port="));
    const dataDir = join(this.directory, `server-${id}`);
    return new RealServer({ dataDir, ...seat, id, flags: [...told, ...flags], nodeFlags, executable });
  }

  /** Replaces a removed member in `servers`, and updates every server's `--peers` or `--join` for its next start. */
  succeed(removed: RealServer, successor: RealServer): void {
    this.servers.splice(this.servers.indexOf(removed), 1);
    this.servers.push(successor);
    this.outsiders.splice(this.outsiders.indexOf(successor), 1, removed);
    for (const server of this.servers) {
      const others = this.others(server).map(({ address }) => address);
      server.flags = server.flags.map((flag) => flag.replace(/^(--peers|--join)=.*/, `$1=${others.join()}`));
    }
  }

  /** Waits until exactly these servers are members, all vote and none is behind. */
  async voting(...servers: readonly RealServer[]): Promise<void> {
    const ids = servers.map(({ id }) => id).sort((a, b) => a - b);
    const client = this.client();
    const vote = eventually(`servers ${ids.join(", ")} vote`, async () => {
      const { lastIndex, members } = await client.cluster.members();
      const ready = members.filter(
        ({ standing, matchIndex, reachable }) =>
          standing === KvStanding.KV_VOTER && matchIndex === lastIndex && reachable,
      );
      const isSo =
        ready.length === members.length && members.map(({ server }) => server).join() === ids.join();
      return isSo ? true : undefined;
    });
    await vote.finally(() => client.close());
  }

  /** Waits until all running servers agree on a running leader. */
  leader(): Promise<RealServer> {
    const { running } = this;
    return eventually(`${running.length} servers agree on a leader`, () => {
      requireRunning(running);
      return agreedLeader(running);
    });
  }

  /** Waits for a leader, and returns another running server. */
  async follower(): Promise<RealServer> {
    const leader = await this.leader();
    return this.running.find((server) => server !== leader)!;
  }

  /**
   * Waits until every running server has applied the longest of their logs.
   * @returns each running server's status at that time
   */
  settled(): Promise<KvStatusRes[]> {
    const { running } = this;
    return eventually(`${running.length} servers have applied the same`, async () => {
      requireRunning(running);
      const all = await Promise.all(running.map((server) => server.status()));
      const last = Math.max(...all.map(({ status }) => status.lastIndex));
      const hasLeader = all.every(({ status }) => status.leader !== 0);
      return hasLeader && all.every(({ status }) => status.appliedIndex === last) ? all : undefined;
    });
  }

  /** Returns a client of all servers. It is closed with the cluster. */
  client(options: Partial<KvClientOptions> = {}): KvClient {
    const client = new KvClient({ servers: this.addresses, timeoutMs: 60_000, ...options });
    this.clients.add(client);
    return client;
  }

  /** Runs `kv_client` with the addresses of all servers, unless `args` begins with `--server`. */
  kvClient(...args: readonly string[]): Promise<Outcome> {
    const servers = args[0]?.startsWith("--server") === true ? [] : [`--server=${this.addresses.join()}`];
    return run([process.execPath, KV_CLIENT, ...servers, ...args]);
  }

  /** Kills all servers, and removes their data. */
  async stop(): Promise<(Outcome | undefined)[]> {
    for (const client of this.clients) client.close();
    const ends = await Promise.all(
      [...this.servers, ...this.outsiders].map((server) => {
        if (server.isRunning) server.signal("SIGKILL");
        return server.hasStarted ? server.ended() : undefined;
      }),
    );
    rmSync(this.directory, { recursive: true, force: true, maxRetries: 5, retryDelay: 50 });
    return ends;
  }

  /** Returns a test's error with the end of each server's log appended. */
  explained(error: unknown): Error {
    const said = [...this.servers, ...this.outsiders].map((server) => {
      const lines = server.allStderr.trimEnd().split("\n").slice(-LOG_LINES);
      return lines.map((line) => `  [${server.id}] ${line}`).join("\n");
    });
    const { message, stack, cause } = error instanceof Error ? error : new Error(String(error));
    const { details } = error as { details?: string | false };
    const because = (details ? `\n${details}` : "") + (cause === undefined ? "" : `\nbecause of ${cause}`);
    const explained = new Error(`${message}${because}\nThe servers said:\n${said.join("\n")}`, {
      cause: error,
    });
    if (stack !== undefined) explained.stack = stack;
    return explained;
  }
}

/** Creates the servers of a new cluster, without starting them. */
export function clusterServers(
  seats: readonly Seat[],
  options: Pick<RealClusterOptions, "flags" | "nodeFlags" | "executable">,
): RealServer[] {
  const { nodeFlags = [], executable = KV_SERVER } = options;
  return seats.map((seat, i) => {
    const others = seats.filter((other) => other !== seat);
    const peers = others.map(({ host = "localhost", port }) => `${host}:${port}`);
    const named = peers.length === 0 ? [] : [`--peers=${peers.join()}`];
    const flags = [...named, ...seat.flags, ...(options.flags ?? [])];
    return new RealServer({ id: i + 1, ...seat, flags, nodeFlags, executable });
  });
}

/** Asks the servers once, and returns the leader if they agree on one of themselves. */
export async function agreedLeader(servers: readonly RealServer[]): Promise<RealServer | undefined> {
  const leaders = await Promise.all(servers.map(async (server) => (await server.status()).status.leader));
  return servers.find(({ id }) => leaders.every((leader) => leader === id));
}

/** Launches a server on a port that belongs to the test, so that a new single server need not wait for a former cluster. */
export function onPrivatePort(port: number): Launch {
  return (command) => start(command, { env: { SUNDIAL_PRIVATE_PORT: String(port) } });
}

function localSeats(ports: readonly number[], directory: string): Seat[] {
  return ports.map((port, i) => ({
    port,
    dataDir: join(directory, `server-${i + 1}`),
    flags: [],
    launch: onPrivatePort(port),
  }));
}

/** Returns seats on the default ports, for tests that have their own network namespace. */
export function seatsFrom9001(size = 3, directory: string = scratchDirectory()): Seat[] {
  return localSeats(
    Array.from({ length: size }, (_, i) => 9001 + i),
    directory,
  );
}

/** Runs a test with a cluster, and stops the cluster even if the test fails. An unexpected crash fails the test. */
export async function withCluster(
  options: RealClusterOptions,
  test: (cluster: RealCluster) => Promise<void>,
): Promise<void> {
  await conduct(await RealCluster.start(options), test);
}

/** Like `withCluster`, but the test starts the servers itself. */
export async function withServers(
  options: RealClusterOptions,
  test: (cluster: RealCluster) => Promise<void>,
): Promise<void> {
  await conduct(await RealCluster.prepare(options), test);
}

async function conduct(cluster: RealCluster, test: (cluster: RealCluster) => Promise<void>): Promise<void> {
  try {
    await test(cluster);
    for (const server of [...cluster.servers, ...cluster.outsiders]) server.requireNoCrash();
  } catch (error) {
    throw cluster.explained(error);
  } finally {
    await cluster.stop();
  }
}

/** Makes `eventually` fail at once if a server has exited. */
function requireRunning(servers: readonly RealServer[]): void {
  const ended = servers.find((server) => !server.isRunning);
  if (ended !== undefined) throw new HopelessError(`server ${ended.id} has ended`);
}
