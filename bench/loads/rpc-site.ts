import type { MemoryCgroup } from "../../test/support/memory-cgroup.ts";
import { tenantCerts } from "../../test/support/tenants.ts";
import { SpecServer } from "../../test/system/clients/server-specification/spec-server.ts";
import { ProgramClients, StockClients } from "./clients.ts";
import { Forwarders } from "./forwarders.ts";
import { type Clients, cgroupFor, type SeparateClient, type Site } from "./site.ts";
import { type Crowd, MIB, type RpcSituation } from "./situation.ts";

/** The server of the shared scenarios, on one build's runtime and generated code. */
export class RpcSite implements Site {
  readonly probeBytes: readonly number[] = [20, 200_000];
  private readonly situation: RpcSituation;
  private readonly root: string;
  private readonly group: MemoryCgroup;
  private readonly forwarders = new Forwarders();
  private server: SpecServer | undefined;

  constructor(situation: RpcSituation, root: string) {
    this.situation = situation;
    this.root = root;
    this.group = cgroupFor(situation.memory);
  }

  get pids(): number[] {
    return this.server === undefined || this.loss() !== undefined ? [] : [this.server.program.pid];
  }

  async prepare(): Promise<void> {
    const { language, isConcurrent, heapMib, hasTls } = this.situation;
    const options = { record: 128 * MIB, concurrent: Number(isConcurrent), heapMib, register: 0 };
    const tls = hasTls ? ["env", `SPEC_CERTS=${await tenantCerts("localhost")}`] : [];
    this.server = await SpecServer.start(language, options, this.group.wrap(tls), this.root);
  }

  idleClients(): Promise<Clients> {
    return this.clientsAt(this.server!.tcp.port);
  }

  separateClient(): Promise<SeparateClient> {
    return this.clientsAt(this.server!.tcp.port);
  }

  async crowd({ bytesPerSecond }: Crowd): Promise<Clients> {
    const port = await this.forwarders.link(this.server!.tcp.port, bytesPerSecond);
    return this.situation.hasStockClients ? new StockClients(port) : this.clientsAt(port);
  }

  during(load: () => Promise<unknown>): Promise<unknown> {
    return load();
  }

  loss(): string | undefined {
    const child = this.server?.program.process;
    const end = child?.signalCode ?? child?.exitCode ?? undefined;
    if (end === undefined) return undefined;
    return this.group.kills() > 0 ? "out of memory" : `the server ended with ${end}`;
  }

  async close(): Promise<void> {
    this.forwarders.close();
    await this.server?.destroy();
    this.group.remove();
  }

  private async clientsAt(port: number): Promise<ProgramClients> {
    const certs = this.situation.hasTls ? await tenantCerts("root") : undefined;
    return ProgramClients.start({ program: "rpc", root: this.root, ports: [port], certs });
  }
}
