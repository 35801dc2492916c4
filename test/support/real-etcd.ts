import { rmSync } from "node:fs";
import { join } from "node:path";
import { KvClient } from "../../src/kv/client/kv-client.ts";
import { KvV1Client } from "../../src/kv/gen/kv.ts";
import { KV_CLIENT, KV_SERVER, type Outcome, type RunningProgram, run, start } from "./child-programs.ts";
import { ETCD, type EtcdServer, etcdServers } from "./etcd-server.ts";
import { eventually } from "./eventually.ts";
import { freePorts } from "./free-ports.ts";
import { lackOf, testThatNeeds } from "./needs.ts";
import { isInstalled } from "./program.ts";
import { RealGateway } from "./real-server.ts";
import { scratchDirectory } from "./scratch-directory.ts";

export { ETCD };

export const ETCD_LACK: string | undefined = lackOf([
  ...(isInstalled(ETCD, ["--version"]) ? [] : ["etcd-server"]),
  ...(isInstalled("etcdctl", ["version"]) ? [] : ["etcd-client"]),
]);

export interface RealEtcdOptions {
  /** Default: 1. */
  readonly size?: number;
  readonly flags?: readonly string[];
  /** etcdctl's TLS flags. If they are given, the client URLs use https. */
  readonly tlsFlags?: readonly string[];
}

export interface Gateway {
  readonly address: string;
  readonly program: RunningProgram;
  /** A client that does not retry. */
  readonly stub: KvV1Client;
  readonly kv: KvClient;
  kvClient(...args: readonly string[]): Promise<Outcome>;
  /** Waits until the gateway's log matches. */
  says(pattern: RegExp): Promise<unknown>;
}

/** A test's etcd cluster on free ports, and the gateways in front of it. */
export class RealEtcd {
  readonly urls: readonly string[];
  readonly ports: readonly number[];
  readonly peers: readonly string[];
  private readonly options: RealEtcdOptions;
  private readonly directory = scratchDirectory();
  private readonly servers: readonly EtcdServer[];
  private readonly gateways: RunningProgram[] = [];
  private readonly clients: { close(): void }[] = [];

  static async start(options: RealEtcdOptions = {}): Promise<RealEtcd> {
    const etcd = new RealEtcd(await freePorts(2 * (options.size ?? 1)), options);
    for (const at of etcd.urls.keys()) etcd.startMember(at);
    await eventually("etcd is up", () => etcd.ctl("endpoint", "health"));
    return etcd;
  }

  private constructor(ports: number[], options: RealEtcdOptions) {
    this.options = options;
    this.peers = ports.splice(ports.length / 2).map((port) => `http://127.0.0.1:${port}`);
    this.ports = ports;
    this.urls = ports.map((port) => `${options.tlsFlags ? "https" : "http"}://127.0.0.1:${port}`);
    this.servers = etcdServers(
      this.urls.map((url, at) => ({
        name: `m${at}`,
        url,
        peerUrl: this.peers[at]!,
        dataDir: join(this.directory, `m${at}`),
        flags: ["--bcrypt-cost=4"],
      })),
    );
  }

  /** Each member's latest process. */
  get members(): RunningProgram[] {
    return this.servers.map(({ program }) => program);
  }

  /** @param flags  override the usual flags */
  startMember(at: number, flags: readonly string[] = []): void {
    this.servers[at]!.start([...(this.options.flags ?? []), ...flags]);
  }

  async kill(at: number): Promise<void> {
    await this.servers[at]!.kill("SIGKILL");
  }

  /** Saves a snapshot of the first member, and returns its path. */
  async backUp(): Promise<string> {
    const path = join(scratchDirectory(), "snapshot");
    await this.ctlAt([this.urls[0]!], "snapshot", "save", path);
    return path;
  }

  /** Kills all members, and restores them from a snapshot at the same addresses. Needs etcdctl 3.4 or 3.5. */
  async restore(snapshot: string): Promise<void> {
    await Promise.all(this.urls.map((_, at) => this.kill(at)));
    for (const { dataDir, memberFlags } of this.servers) {
      rmSync(dataDir, { recursive: true });
      await this.ctl("snapshot", "restore", snapshot, ...memberFlags);
    }
    for (const at of this.urls.keys()) this.startMember(at);
  }

  /** Replaces a member by a new, empty member with the same name and addresses. */
  async replaceMember(at: number): Promise<void> {
    const others = this.urls.filter((_, other) => other !== at);
    const [, id] = new RegExp(`^(\\w+), \\w+, m${at},`, "m").exec(await this.ctl("member", "list"))!;
    // etcd rejects changes of membership until all members have been connected for a few seconds.
    await eventually("the member is removed", () => this.ctlAt(others, "member", "remove", id!));
    await this.kill(at);
    rmSync(this.servers[at]!.dataDir, { recursive: true });
    await eventually("the member is added", () =>
      this.ctlAt(others, "member", "add", `m${at}`, `--peer-urls=${this.peers[at]}`),
    );
    this.startMember(at, ["--initial-cluster-state=existing"]);
  }

  /** The sum of the first member's metrics whose lines match. */
  async metric(pattern: RegExp): Promise<number> {
    const lines = (await (await fetch(`${this.urls[0]}/metrics`)).text()).split("\n");
    const matching = lines.filter((line) => pattern.test(line));
    if (matching.length === 0) throw new Error(`etcd has no metric that matches ${pattern}`);
    return matching.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }

  /** Runs etcdctl, and returns its standard output. */
  ctl(...args: readonly string[]): Promise<string> {
    return this.ctlAt(this.urls, ...args);
  }

  private async ctlAt(urls: readonly string[], ...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await run([
      "etcdctl",
      `--endpoints=${urls.join()}`,
      ...(this.options.tlsFlags ?? []),
      ...args,
    ]);
    if (code !== 0) throw new Error(`etcdctl ${args.join(" ")}: ${stderr}`);
    return stdout;
  }

  /** Starts a gateway, and waits until it listens or has exited. `flags` override the usual flags. */
  async gateway(
    flags: readonly string[] = [],
    env: Record<string, string> = {},
    executable: string = KV_SERVER,
    hasDefaultAdmins: boolean = false,
  ): Promise<Gateway> {
    const port = (await freePorts(1))[0]!;
    const server = new RealGateway(this.urls.join(), {
      port,
      flags,
      executable,
      launch: (command) => start(command, { env }),
    });
    server.hasDefaultAdmins = hasDefaultAdmins;
    server.start();
    const { address, program } = server;
    const rpc = server.connect(90_000);
    const kv = new KvClient({ servers: [address], timeoutMs: 60_000 });
    this.gateways.push(program);
    this.clients.push(rpc, kv);
    await eventually(
      "the gateway listens",
      () => program.process.exitCode ?? /listening/.exec(program.stderr()) ?? undefined,
    );
    return {
      ...{ address, program, kv, stub: new KvV1Client(rpc) },
      kvClient: (...args) => run([process.execPath, KV_CLIENT, `--server=${address}`, ...args]),
      says: (pattern) =>
        eventually(`the gateway says ${pattern}`, () => pattern.exec(program.stderr()) ?? undefined),
    };
  }

  get said(): string {
    return this.gateways.map((gateway) => gateway.stderr()).join("");
  }

  async stop(): Promise<void> {
    for (const client of this.clients) client.close();
    const all = [...this.gateways, ...this.members];
    for (const program of all) program.process.kill("SIGKILL");
    await Promise.all(all.map(({ ended }) => ended));
  }
}

export function testWithEtcd(
  name: string,
  options: RealEtcdOptions | (() => RealEtcdOptions),
  body: (etcd: RealEtcd) => Promise<void>,
): void {
  testThatNeeds(ETCD_LACK, name, async () => {
    const etcd = await RealEtcd.start(typeof options === "function" ? options() : options);
    try {
      await body(etcd);
    } catch (error) {
      console.log(`The gateways said:\n${etcd.said}`);
      throw error;
    } finally {
      await etcd.stop();
    }
  });
}
