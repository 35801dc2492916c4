import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { type EtcdServer, etcdServers } from "../../../test/support/etcd-server.ts";
import { freePorts } from "../../../test/support/free-ports.ts";
import {
  type Acknowledgement,
  type Contents,
  type KvCluster,
  SERVERS,
  type StartOptions,
  VALUE_BYTES,
} from "../../harness/kv-cluster.ts";
import { runForJson } from "../../harness/run-program.ts";
import { ServerGroup } from "../../harness/server-group.ts";
import type { Workspace } from "../../harness/workspace.ts";

/** Three etcd servers with default settings. */
export class EtcdCluster extends ServerGroup<EtcdServer> implements KvCluster {
  private readonly workspace: Workspace;
  private readonly loadProgram: string;

  private constructor(workspace: Workspace, loadProgram: string, servers: EtcdServer[]) {
    super(servers);
    this.workspace = workspace;
    this.loadProgram = loadProgram;
  }

  static async start(
    workspace: Workspace,
    etcd: string,
    loadProgram: string,
    options: StartOptions = {},
  ): Promise<EtcdCluster> {
    const ports = options.ports ?? (await freePorts(2 * SERVERS));
    const names = Array.from({ length: SERVERS }, (_, i) => `etcd-${i + 1}`);
    const servers = etcdServers(
      names.map((name, i) => ({
        ...workspace.placeFor(name),
        name,
        url: `http://127.0.0.1:${ports[i]}`,
        peerUrl: `http://127.0.0.1:${ports[SERVERS + i]}`,
        flags: ["--log-level=error"],
        executable: etcd,
      })),
    );
    for (const server of servers) server.start();
    const cluster = new EtcdCluster(workspace, loadProgram, servers);
    await cluster.leader(options.timeoutMs);
    return cluster;
  }

  get addresses(): string {
    return this.servers.map(({ address }) => address).join();
  }

  /** Saves a server's snapshot, as `etcdctl snapshot save` does. */
  async backUp(server: number, file: string): Promise<void> {
    await this.run("backup", { endpoints: this.servers[server]!.address, file });
  }

  /** The client for `runWork`, `prepareClient`, a `JobsPlan` or a `LeasesPlan`. */
  worker(
    address: string,
    command: "work" | "fairness" | "jobs" | "leases" | "large" | "aged" = "work",
  ): string[] {
    return [this.loadProgram, command, `--endpoints=${address}`];
  }

  contents(): Promise<Contents> {
    return this.run<Contents>("check", {});
  }

  async probe(onAcknowledgement: (acknowledgement: Acknowledgement) => void): Promise<() => void> {
    const child = this.workspace.adopt(
      spawn(this.loadProgram, ["probe", ...this.flags({})], { stdio: ["ignore", "pipe", "ignore"] }),
    );
    createInterface({ input: child.stdout }).on("line", (line) => {
      const [endpoint, sent, acknowledged] = line.split(" ");
      const server = this.servers.findIndex(({ address }) => address === endpoint);
      onAcknowledgement({ server, sentMs: Number(sent), acknowledgedMs: Number(acknowledged) });
    });
    return () => child.kill("SIGKILL");
  }

  protected async leaderAmong(servers: readonly EtcdServer[]): Promise<EtcdServer | undefined> {
    const endpoints = servers.map(({ address }) => address).join();
    const found = await this.run<{ endpoint: string; healthy: boolean }>("leader", { endpoints });
    return found.healthy ? servers.find(({ address }) => address === found.endpoint) : undefined;
  }

  private run<T>(command: string, flags: Readonly<Record<string, string | number | boolean>>): Promise<T> {
    return runForJson<T>(this.workspace, this.loadProgram, [command, ...this.flags(flags)]);
  }

  private flags(more: Readonly<Record<string, string | number | boolean>>): string[] {
    const flags = {
      endpoints: this.addresses,
      "value-size": VALUE_BYTES,
      ...more,
    };
    return Object.entries(flags).map(([flag, value]) => `--${flag}=${value}`);
  }
}
