import { join } from "node:path";
import type { LimitedServer } from "../../test/faults/memory/limited-server.ts";
import { Site as Servers } from "../../test/faults/memory/site.ts";
import { Dice } from "../../test/faults/simulation/dice.ts";
import { DiskCgroup } from "../../test/support/disk-cgroup.ts";
import { succeed } from "../../test/support/languages.ts";
import { tenantCerts } from "../../test/support/tenants.ts";
import { BulkCommands } from "./bulk-commands.ts";
import { ProgramClients } from "./clients.ts";
import { Forwarders } from "./forwarders.ts";
import type { Clients, SeparateClient, Site } from "./site.ts";
import type { Crowd, Preparation, StoreSituation } from "./situation.ts";
import { fillStore, writeImportFile } from "./store-data.ts";

/** The timeout that a user would give to a bulk command, or to a client on a slow link. */
const LONG_TIMEOUT_MS = 60_000;

/** One build's `kv_server`s, with that build's clients. */
export class StoreSite implements Site {
  readonly probeBytes: readonly number[] = [20, 50_000];
  private readonly situation: StoreSituation;
  private readonly root: string;
  private readonly servers: Servers;
  private readonly forwarders = new Forwarders();
  private readonly disks: DiskCgroup[] = [];
  /** The ports that the clients are given: those of the servers, or the balancer's. */
  private ports: number[] = [];
  private certs: string | undefined;
  private revision = 0;

  constructor(situation: StoreSituation, root: string) {
    this.situation = situation;
    this.root = root;
    const { mib = Infinity, isOnParent = false } = situation.memory ?? {};
    this.servers = new Servers({ root, node: process.execPath, memoryMib: mib, isLimitOnParent: isOnParent });
  }

  get pids(): number[] {
    return this.servers.pids;
  }

  async prepare(): Promise<void> {
    const { seed, layout, hasTls, hasBalancer, crowds, before } = this.situation;
    const members = { "one server": 1, "three servers": 3, gateway: 0 }[layout];
    await this.servers.start({ members, hasGateway: layout === "gateway", hasTls });
    this.certs = hasTls ? await tenantCerts("root") : undefined;
    const ports = this.servers.servers.map(({ port }) => port);
    const dice = new Dice(seed, "balancer");
    this.ports = hasBalancer ? [await this.forwarders.open(() => dice.pick(ports))] : ports;
    const filler = this.servers.newClients();
    const readSizes = crowds.filter(({ operation }) => operation === "get").map(({ bytes }) => bytes);
    const filled = fillStore(filler.kv(this.servers.servers), this.situation, [
      ...this.probeBytes,
      ...readSizes,
    ]);
    this.revision = await this.servers.guard(filled);
    filler.close();
    for (const preparation of before) await this.servers.guard(this.perform(preparation));
  }

  idleClients(): Promise<Clients> {
    return this.clientsAt(this.ports, LONG_TIMEOUT_MS);
  }

  async separateClient(): Promise<SeparateClient> {
    const client = await this.clientsAt(this.ports);
    await client.lock();
    return client;
  }

  async crowd({ operation, bytesPerSecond, roundTripMs }: Crowd): Promise<Clients> {
    if (roundTripMs !== undefined) {
      const far = await Promise.all(
        this.ports.map((port) => this.forwarders.open(() => port, Infinity, roundTripMs)),
      );
      if (operation !== "bulk") return this.clientsAt(far);
      const addresses = far.map((port) => `127.0.0.1:${port}`);
      return new BulkCommands((...args) => this.kvClientAt(addresses, args), this.servers.directory);
    }
    const ports = await Promise.all(this.ports.map((port) => this.forwarders.link(port, bytesPerSecond)));
    return this.clientsAt(ports, bytesPerSecond === undefined ? 0 : LONG_TIMEOUT_MS);
  }

  async during(load: () => Promise<unknown>): Promise<unknown> {
    const { trouble } = this.situation;
    if (trouble === undefined) return load();
    const { gateway, members } = this.servers;
    const leader = gateway ?? (await this.servers.leader());
    const server = trouble.role === "leader" ? leader : members.find((member) => member !== leader)!;
    if (trouble.kind === "hangs") {
      server.signal("SIGSTOP");
      return load().finally(() => server.signal("SIGCONT"));
    }
    // A server that does not come back shows in `loss`, or in the clients' calls.
    return Promise.all([load(), this.restart(server).catch(() => {})]);
  }

  loss(): string | undefined {
    return this.servers.firstFailure?.message;
  }

  async close(): Promise<void> {
    this.forwarders.close();
    await this.servers.close();
    for (const disk of this.disks) disk.remove();
  }

  private clientsAt(ports: readonly number[], timeoutMs = 0): Promise<ProgramClients> {
    const { root, certs } = this;
    return ProgramClients.start({ program: this.situation.language, root, ports, certs, timeoutMs });
  }

  private async perform(preparation: Preparation): Promise<unknown> {
    const { directory, servers } = this.servers;
    switch (preparation) {
      case "import":
        return this.kvClient("import", writeImportFile(directory));
      case "backup":
        return this.kvClient("snapshot", "save", join(directory, "backup"));
      case "restart":
        return Promise.all(servers.map((server) => this.restart(server)));
      case "eviction":
        return servers.map((server) => this.slowDown(server));
      case "compaction":
        return this.kvClient("compact", String(this.revision));
      case "smaller history":
        return this.kvClient(
          "settings",
          `history-size=${Math.round(this.situation.history!.limitMib / 4)}MiB`,
        );
    }
  }

  private async restart(server: LimitedServer): Promise<void> {
    await server.stop("SIGTERM");
    await server.start();
  }

  /** Each server gets a slow disk of its own, from which it must read its store again. */
  private slowDown(server: LimitedServer): void {
    const disk = new DiskCgroup();
    this.disks.push(disk);
    server.evictCache();
    disk.limit("read", this.servers.directory, this.situation.diskBytesPerSecond);
    disk.add(server.pid);
  }

  private kvClient(...args: string[]): Promise<string> {
    return this.kvClientAt(
      this.servers.servers.map(({ address }) => address),
      args,
    );
  }

  private kvClientAt(addresses: readonly string[], args: readonly string[]): Promise<string> {
    const flags = [`--server=${addresses}`, `--timeout=${LONG_TIMEOUT_MS}ms`];
    if (this.certs !== undefined) flags.push(`--certs=${this.certs}`);
    return succeed([process.execPath, join(this.root, "bin", "kv_client"), ...flags, ...args]);
  }
}
