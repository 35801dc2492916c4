import { join } from "node:path";
import { KvConsistency, type KvPair, KvStatus, KvV1Client, KvWhen } from "../../src/kv/gen/kv.ts";
import { RpcClient, tcpTransport } from "../../src/oncrpc/index.ts";
import { freePorts } from "../harness/free-port.ts";
import {
  type Acknowledgement,
  type Contents,
  type EndSignal,
  KEY_PREFIX,
  type KvCluster,
  type Load,
  type LoadSummary,
  SERVERS,
  type StartOptions,
  VALUE_BYTES,
} from "../harness/kv-cluster.ts";
import { cpuSeconds, ownMemoryBytes } from "../harness/machine.ts";
import { poll } from "../harness/poll.ts";
import { ROOT } from "../harness/workers.ts";
import type { Running, Workspace } from "../harness/workspace.ts";
import { sendLoad } from "./send-load.ts";

const START_TIMEOUT_MS = 30_000;
const STATUS_TIMEOUT_MS = 1_000;

const PROBE_INTERVAL_MS = 5;
/** A write that a server has not answered after so long is given up; a new one goes out every interval anyway. */
const PROBE_TIMEOUT_MS = 5_000;
const NO_SESSION = new Uint8Array(8);

/** The first key that does not begin with {@link KEY_PREFIX}: its last byte, a slash, plus one. */
const BEHIND_KEYS = Buffer.from(KEY_PREFIX.replace("/", "0"));

interface Member {
  readonly name: string;
  readonly port: number;
  readonly args: readonly string[];
  readonly dataDir: string;
  running: Running;
}

export interface SundialOptions extends StartOptions {
  /** The directory with `bin/` and `dist/`. Default: this repository. */
  readonly root?: string;
  /** Distinguishes the directories of clusters that run at the same time. */
  readonly label?: string | undefined;
  /** Further flags for each server's first start. */
  readonly flags?: readonly string[] | ((server: number) => readonly string[]);
  readonly clientFlags?: readonly string[];
}

/** Three `kv_server`s with default settings. */
export class SundialCluster implements KvCluster {
  private readonly workspace: Workspace;
  private readonly members: Member[];
  /** The servers that `end` has stopped, until they are restarted. */
  private readonly stopped = new Set<number>();
  /** `kv_client`, and what it is always given. */
  private readonly kvClient: readonly string[];

  private constructor(workspace: Workspace, members: Member[], root: string, clientFlags: readonly string[]) {
    this.workspace = workspace;
    this.members = members;
    this.kvClient = [join(root, "bin", "kv_client"), ...clientFlags];
  }

  static async start(workspace: Workspace, options: SundialOptions = {}): Promise<SundialCluster> {
    const { root = ROOT, label = "", flags = [], clientFlags = [] } = options;
    const ports = options.ports ?? (await freePorts(SERVERS));
    const members = ports.map((port, i): Member => {
      const name = `sundial-${label}${i + 1}`;
      const peers = ports.filter((other) => other !== port).map((other) => `localhost:${other}`);
      const dataDir = workspace.subdirectory(name);
      const args = [
        join(root, "bin", "kv_server"),
        `--id=${i + 1}`,
        `--port=${port}`,
        `--peers=${peers.join()}`,
        `--data-dir=${dataDir}`,
      ];
      const own = typeof flags === "function" ? flags(i) : flags;
      const running = workspace.start(name, process.execPath, [...args, ...own]);
      return { name, port, args, running, dataDir };
    });
    const cluster = new SundialCluster(workspace, members, root, clientFlags);
    await cluster.leader(options.timeoutMs);
    return cluster;
  }

  get pids(): number[] {
    return this.members.map(({ running }) => running.pid);
  }

  get addresses(): string {
    return this.members.map(({ port }) => `127.0.0.1:${port}`).join();
  }

  /** @throws Error when a call fails */
  load(load: Load): Promise<LoadSummary> {
    return sendLoad(this.workspace, this.kvClient, this.addresses, load);
  }

  async contents(): Promise<Contents> {
    const rpc = this.connect(0, START_TIMEOUT_MS);
    const client = new KvV1Client(rpc);
    let start: Uint8Array = Buffer.from(KEY_PREFIX);
    let keys = 0;
    for (;;) {
      const { header, result } = await client.range({
        start,
        end: BEHIND_KEYS,
        limit: 0,
        revision: 0,
        consistency: KvConsistency.KV_LINEARIZABLE,
      });
      if (result.status !== KvStatus.KV_OK) throw new Error(`KV_RANGE: ${result.message}`);
      const { pairs, more } = result.ok;
      keys += pairs.filter(({ value }) => value.length === VALUE_BYTES).length;
      if (!more) {
        rpc.close();
        return { keys, revision: header.revision };
      }
      start = justBehind(pairs.at(-1)!);
    }
  }

  /** Processor time that each server has taken so far, in seconds. */
  cpuSeconds(): number[] {
    return this.members.map(({ running }) => cpuSeconds(running.pid).own);
  }

  get dataDirs(): string[] {
    return this.members.map(({ dataDir }) => dataDir);
  }

  /** Memory of each server's own now, without the pages of its files. */
  memoryBytes(): number[] {
    return this.members.map(({ running }) => ownMemoryBytes(running.pid));
  }

  leader(timeoutMs: number = START_TIMEOUT_MS): Promise<number> {
    return poll("Sundial: a leader", timeoutMs, async () => {
      const servers = [...this.members.keys()].filter((server) => !this.stopped.has(server));
      const ended = servers
        .map((server) => this.members[server]!)
        .find(({ running }) => !running.isRunning());
      if (ended !== undefined) throw new Error(`${ended.name} has ended:\n${ended.running.output()}`);
      const leaders = await Promise.all(servers.map((server) => this.leaderKnownTo(server)));
      const [leader = 0] = leaders;
      return servers.includes(leader - 1) && leaders.every((other) => other === leader)
        ? leader - 1
        : undefined;
    });
  }

  end(server: number, signal: EndSignal): Promise<void> {
    this.stopped.add(server);
    return this.members[server]!.running.stop(signal);
  }

  restart(server: number): void {
    this.stopped.delete(server);
    const member = this.members[server]!;
    member.running = this.workspace.start(member.name, process.execPath, member.args);
  }

  probe(onAcknowledgement: (acknowledgement: Acknowledgement) => void): Promise<() => void> {
    const stops = this.members.map((_, server) => this.probeServer(server, onAcknowledgement));
    return Promise.resolve(() => {
      for (const stop of stops) stop();
    });
  }

  async stop(): Promise<void> {
    await Promise.all(this.members.map(({ running }) => running.stop("SIGKILL")));
    for (const { name } of this.members) this.workspace.removeSubdirectory(name);
  }

  private probeServer(
    server: number,
    onAcknowledgement: (acknowledgement: Acknowledgement) => void,
  ): () => void {
    const rpc = this.connect(server, PROBE_TIMEOUT_MS);
    const client = new KvV1Client(rpc);
    const key = Buffer.from("probe");
    const value = new Uint8Array(VALUE_BYTES);
    const write = async (): Promise<void> => {
      const sentMs = Date.now();
      try {
        const condition = { when: KvWhen.KV_ALWAYS };
        const { result } = await client.put({ session: NO_SESSION, sequence: 0, key, value, condition });
        if (result.status !== KvStatus.KV_OK) return;
        onAcknowledgement({ server, sentMs, acknowledgedMs: Date.now() });
      } catch {
        // Not acknowledged, which is all that matters here.
      }
    };
    const timer = setInterval(write, PROBE_INTERVAL_MS);
    return () => {
      clearInterval(timer);
      rpc.close();
    };
  }

  /** The id of the leader; 0: the server knows none, or does not belong to the cluster yet. */
  private async leaderKnownTo(server: number): Promise<number> {
    const rpc = this.connect(server, STATUS_TIMEOUT_MS);
    try {
      return (await new KvV1Client(rpc).status()).status.leader;
    } finally {
      rpc.close();
    }
  }

  private connect(server: number, timeoutMs: number): RpcClient {
    return new RpcClient(tcpTransport({ host: "127.0.0.1", port: this.members[server]!.port }), {
      timeoutMs,
    });
  }
}

function justBehind(pair: KvPair): Uint8Array {
  return Buffer.concat([pair.key, Buffer.alloc(1)]);
}
