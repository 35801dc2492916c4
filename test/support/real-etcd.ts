import { rmSync } from "node:fs";
import { join } from "node:path";
import { KvClient } from "../../src/kv/client/kv-client.ts";
import { KvV1Client } from "../../src/kv/gen/kv.ts";
import { RpcClient } from "../../src/oncrpc/client/client.ts";
import { tcpTransport } from "../../src/oncrpc/stream/tcp-stream.ts";
import { KV_CLIENT, KV_SERVER, type Outcome, type RunningProgram, run, start } from "./child-programs.ts";
import { eventually } from "./eventually.ts";
import { freePorts } from "./free-ports.ts";
import { lackOf, testThatNeeds } from "./needs.ts";
import { isInstalled } from "./program.ts";
import { scratchDirectory } from "./scratch-directory.ts";

/** `SUNDIAL_ETCD=/path/to/etcd` runs the tests against another version. */
export const ETCD: string = process.env["SUNDIAL_ETCD"] ?? "etcd";

export const ETCD_LACK: string | undefined = lackOf([
  ...(isInstalled(ETCD, ["--version"]) ? [] : ["etcd-server"]),
  ...(isInstalled("etcdctl", ["version"]) ? [] : ["etcd-client"]),
]);

export interface RealEtcdOptions {
  /** Default: 1. */
  readonly size?: number;
  readonly flags?: readonly string[];
  /** For etcdctl. With them, etcd is called by https. */
  readonly tlsFlags?: readonly string[];
}

export interface Gateway {
  readonly address: string;
  readonly program: RunningProgram;
  /** Without retries. */
  readonly stub: KvV1Client;
  readonly kv: KvClient;
  kvClient(...args: readonly string[]): Promise<Outcome>;
  /** Waits until it has said this. */
  says(pattern: RegExp): Promise<unknown>;
}

/** Members of etcd on free ports of this machine, and gateways to them. */
export class RealEtcd {
  readonly urls: readonly string[];
  readonly ports: readonly number[];
  readonly members: RunningProgram[] = [];
  readonly peers: readonly string[];
  private readonly options: RealEtcdOptions;
  private readonly directory = scratchDirectory();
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
  }

  /** @param flags  override the usual flags */
  startMember(at: number, flags: readonly string[] = []): void {
    const [url, peer] = [this.urls[at], this.peers[at]];
    this.members[at] = start([
      ...[ETCD, `--name=m${at}`, `--data-dir=${join(this.directory, `m${at}`)}`, "--bcrypt-cost=4"],
      ...[`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`],
      ...[`--listen-peer-urls=${peer}`, `--initial-advertise-peer-urls=${peer}`],
      `--initial-cluster=${this.initialCluster}`,
      ...(this.options.flags ?? []),
      ...flags,
    ]);
  }

  async kill(at: number): Promise<void> {
    this.members[at]!.process.kill("SIGKILL");
    await this.members[at]!.ended;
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
    for (const [at, peer] of this.peers.entries()) {
      const data = join(this.directory, `m${at}`);
      rmSync(data, { recursive: true });
      await this.ctl(
        ...["snapshot", "restore", snapshot, `--name=m${at}`, `--data-dir=${data}`],
        ...[`--initial-cluster=${this.initialCluster}`, `--initial-advertise-peer-urls=${peer}`],
      );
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
    rmSync(join(this.directory, `m${at}`), { recursive: true });
    await eventually("the member is added", () =>
      this.ctlAt(others, "member", "add", `m${at}`, `--peer-urls=${this.peers[at]}`),
    );
    this.startMember(at, ["--initial-cluster-state=existing"]);
  }

  private get initialCluster(): string {
    return this.peers.map((peer, at) => `m${at}=${peer}`).join();
  }

  /** The sum of the first member's metrics whose lines match. */
  async metric(pattern: RegExp): Promise<number> {
    const lines = (await (await fetch(`${this.urls[0]}/metrics`)).text()).split("\n");
    const matching = lines.filter((line) => pattern.test(line));
    if (matching.length === 0) throw new Error(`etcd has no metric that matches ${pattern}`);
    return matching.reduce((sum, line) => sum + Number(line.split(" ").at(-1)), 0);
  }

  /** What etcdctl prints. */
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

  /** Starts a gateway, and waits until it listens or has ended. Later flags win over its own. */
  async gateway(
    flags: readonly string[] = [],
    env: Record<string, string> = {},
    executable: string = KV_SERVER,
  ): Promise<Gateway> {
    const port = (await freePorts(1))[0]!;
    const own = ["--engine=etcd", `--etcd=${this.urls.join()}`, `--port=${port}`];
    const program = start([process.execPath, executable, ...own, ...flags], { env });
    const address = `localhost:${port}`;
    const rpc = new RpcClient(tcpTransport({ host: "127.0.0.1", port }), { timeoutMs: 90_000 });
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
