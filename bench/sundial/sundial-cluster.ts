import { join } from "node:path";
import { KvConsistency, type KvPair, KvStatus, KvV1Client, KvWhen } from "../../src/kv/gen/kv.ts";
import { freePorts } from "../../test/support/free-ports.ts";
import { agreedLeader, clusterServers } from "../../test/support/real-cluster.ts";
import type { RealServer } from "../../test/support/real-server.ts";
import {
  type Acknowledgement,
  type Contents,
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
import { ServerGroup } from "../harness/server-group.ts";
import { ROOT } from "../harness/workers.ts";
import type { Workspace } from "../harness/workspace.ts";
import { sendLoad } from "./send-load.ts";

const RANGE_TIMEOUT_MS = 30_000;

const PROBE_INTERVAL_MS = 5;
/** The timeout of a probe's write. The next write does not wait for it. */
const PROBE_TIMEOUT_MS = 5_000;
const NO_SESSION = new Uint8Array(8);

/** The first key that does not begin with {@link KEY_PREFIX}: its last byte, a slash, plus one. */
const BEHIND_KEYS = Buffer.from(KEY_PREFIX.replace("/", "0"));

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
export class SundialCluster extends ServerGroup<RealServer> implements KvCluster {
  private readonly workspace: Workspace;
  /** The path of `kv_client`, and the flags for all its commands. */
  private readonly kvClient: readonly string[];

  private constructor(
    workspace: Workspace,
    servers: RealServer[],
    root: string,
    clientFlags: readonly string[],
  ) {
    super(servers);
    this.workspace = workspace;
    this.kvClient = [join(root, "bin", "kv_client"), ...clientFlags];
  }

  static async start(workspace: Workspace, options: SundialOptions = {}): Promise<SundialCluster> {
    const { root = ROOT, label = "", flags = [], clientFlags = [] } = options;
    const ports = options.ports ?? (await freePorts(SERVERS));
    const seats = ports.map((port, i) => ({
      port,
      flags: [],
      ...workspace.placeFor(`sundial-${label}${i + 1}`),
    }));
    const servers = clusterServers(seats, { executable: join(root, "bin", "kv_server") });
    for (const [i, server] of servers.entries()) server.start(typeof flags === "function" ? flags(i) : flags);
    const cluster = new SundialCluster(workspace, servers, root, clientFlags);
    await cluster.leader(options.timeoutMs);
    return cluster;
  }

  get addresses(): string {
    return this.servers.map(({ port }) => `127.0.0.1:${port}`).join();
  }

  /** Restarts a server with another build, and waits until it has applied the writes that it has missed. */
  async upgrade(server: number, root: string, timeoutMs: number): Promise<void> {
    const member = this.servers[server]!;
    await this.end(server, "SIGTERM");
    member.executable = join(root, "bin", "kv_server");
    this.restart(server);
    const { header } = await this.servers[await this.leader(timeoutMs)]!.status();
    await poll(`${member.name} catches up`, timeoutMs, async () =>
      (await member.status()).header.revision >= header.revision ? true : undefined,
    );
  }

  /** @throws Error when a call fails */
  load(load: Load): Promise<LoadSummary> {
    return sendLoad(this.workspace, this.kvClient, this.addresses, load);
  }

  async contents(): Promise<Contents> {
    const rpc = this.servers[0]!.connect(RANGE_TIMEOUT_MS);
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

  /** Each server's CPU time so far, in seconds. */
  cpuSeconds(): number[] {
    return this.pids.map((pid) => cpuSeconds(pid).own);
  }

  /** Each server's current memory, without mapped files. */
  memoryBytes(): number[] {
    return this.pids.map((pid) => ownMemoryBytes(pid));
  }

  probe(onAcknowledgement: (acknowledgement: Acknowledgement) => void): Promise<() => void> {
    const stops = this.servers.map((_, server) => this.probeServer(server, onAcknowledgement));
    return Promise.resolve(() => {
      for (const stop of stops) stop();
    });
  }

  protected leaderAmong(servers: readonly RealServer[]): Promise<RealServer | undefined> {
    return agreedLeader(servers);
  }

  private probeServer(
    server: number,
    onAcknowledgement: (acknowledgement: Acknowledgement) => void,
  ): () => void {
    const rpc = this.servers[server]!.connect(PROBE_TIMEOUT_MS);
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
        // Only acknowledged writes are reported.
      }
    };
    const timer = setInterval(write, PROBE_INTERVAL_MS);
    return () => {
      clearInterval(timer);
      rpc.close();
    };
  }
}

function justBehind(pair: KvPair): Uint8Array {
  return Buffer.concat([pair.key, Buffer.alloc(1)]);
}
