import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import { get } from "node:https";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { KvV1Client } from "../../../src/kv/gen/kv.ts";
import { certificates } from "../../../src/kv/index.ts";
import { parseAddress, RpcClient } from "../../../src/oncrpc/index.ts";
import { freePorts } from "../../support/free-ports.ts";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { RealEtcd } from "../../support/real-etcd.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import { grantPrefixes, type Tenants, tenantCerts, tenantsAt } from "../../support/tenants.ts";

type User = Parameters<typeof tenantCerts>[0];

interface Servers {
  readonly addresses: readonly string[];
  /** The first server's HTTP port. */
  readonly httpPort: number;
  /** Returns the first server's log. */
  log(): string;
  killLast(): unknown;
  stop(): Promise<unknown>;
}

async function members(flags: readonly string[]): Promise<Servers> {
  const { cluster, ports } = await startHttpCluster(2, [...PATIENT, ...flags], await tenantCerts("root"));
  return {
    addresses: cluster.addresses,
    httpPort: ports[0]!,
    log: () => cluster.server(1).stderr,
    killLast: () => cluster.server(2).kill("SIGKILL"),
    stop: () => cluster.stop(),
  };
}

async function gateways(flags: readonly string[]): Promise<Servers> {
  const etcd = await RealEtcd.start();
  const httpPort = (await freePorts(1))[0]!;
  const patient = [...flags, "--request-timeout-ms=60000"];
  const first = await etcd.gateway([...patient, `--http=${httpPort}`, "--http-data"]);
  const last = await etcd.gateway(patient);
  return {
    addresses: [first.address, last.address],
    httpPort,
    log: () => first.program.stderr(),
    killLast: () => last.program.process.kill("SIGKILL"),
    stop: () => etcd.stop(),
  };
}

/** Two servers of either engine, with TLS, HTTP, the permissions of `Tenants`, and room for 64 connections each. */
export class OperatedSite {
  readonly servers: Servers;
  /** The users' clients of the first server. */
  readonly tenants: Tenants;
  private readonly connections: RpcClient[] = [];

  static async start(engine: "sundial" | "etcd"): Promise<OperatedSite> {
    const flags = [`--certs=${await tenantCerts("localhost")}`, "--max-connections=64"];
    const servers = await (engine === "etcd" ? gateways : members)(flags);
    const tenants = await tenantsAt(servers.addresses[0]!, servers.httpPort);
    await grantPrefixes(tenants);
    return new OperatedSite(servers, tenants);
  }

  private constructor(servers: Servers, tenants: Tenants) {
    this.servers = servers;
    this.tenants = tenants;
  }

  /** Returns a stub that has its own connection, and never retries. */
  async stub(user: User, serverAt: number = 0): Promise<KvV1Client> {
    const transport = certificates(await tenantCerts(user))(parseAddress(this.servers.addresses[serverAt]!));
    const rpc = new RpcClient(transport, { timeoutMs: 90_000 });
    this.connections.push(rpc);
    return new KvV1Client(rpc);
  }

  closeStubs(): void {
    for (const rpc of this.connections.splice(0)) rpc.close();
  }

  async command(user: User, line: string): Promise<CommandResult> {
    const args = ["--timeout=60s", `--certs=${await tenantCerts(user)}`, ...line.split(" ")];
    return runKvClient({ addresses: this.servers.addresses }, args);
  }

  /** Fetches a path outside the API from the first server. */
  async fetch(user: User, path: string): Promise<{ readonly status: number; readonly body: string }> {
    const certs = await tenantCerts(user);
    const file = (name: string): Buffer => readFileSync(join(certs, name));
    const tls = { ca: file("ca.crt"), cert: file("client.crt"), key: file("client.key") };
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      get({ host: "127.0.0.1", port: this.servers.httpPort, path, agent: false, ...tls }, resolve).on(
        "error",
        reject,
      );
    });
    return { status: response.statusCode!, body: await text(response) };
  }

  async stop(): Promise<void> {
    this.tenants.close();
    await this.servers.stop();
  }
}
