import { existsSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { certificates, type TransportFactory } from "../../../src/kv/index.ts";
import { tcpTransport } from "../../../src/oncrpc/index.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { RealEtcd } from "../../support/real-etcd.ts";
import { RealGateway, RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { tenantCerts } from "../../support/tenants.ts";
import { Clients } from "./clients.ts";
import { type CreateServer, LimitedServer, type Subject } from "./limited-server.ts";
import { PeakMemory } from "./peak-memory.ts";
import { waitAtMost } from "./pool.ts";

const EXIT_NOTICE_MS = 1_000;

export interface Layout {
  readonly members: number;
  readonly hasGateway: boolean;
  readonly hasTls: boolean;
}

/** The servers of one run: a cluster, a gateway with its etcd, or both. Only etcd has no memory limit. */
export class Site {
  readonly members: LimitedServer[] = [];
  readonly etcdPeak: PeakMemory = new PeakMemory();
  gateway: LimitedServer | undefined;
  readonly subject: Subject;
  readonly directory: string = scratchDirectory();
  /** The first end of a server that nobody had stopped. */
  firstFailure: Error | undefined;
  private readonly clientGroups: Clients[] = [];
  private readonly failure: Promise<never>;
  private readonly closing = new AbortController();
  private onFailure: (error: Error) => void = () => {};
  private transport: TransportFactory = (server) => tcpTransport(server);
  private etcd: RealEtcd | undefined;

  constructor(subject: Subject) {
    this.subject = subject;
    this.failure = new Promise((_, reject) => {
      this.onFailure = (error) => {
        this.firstFailure ??= error;
        reject(error);
      };
    });
    this.failure.catch(() => {});
  }

  get servers(): LimitedServer[] {
    return this.gateway === undefined ? this.members : [...this.members, this.gateway];
  }

  /** The processes that exist now, including etcd. */
  get pids(): number[] {
    const all = [...this.servers, ...(this.etcd?.members ?? [])].map(({ pid }) => pid);
    return all.filter((pid) => existsSync(`/proc/${pid}`));
  }

  /** Each server's peak of anonymous memory, as text. */
  get peaks(): string {
    return this.servers.map(({ name, peak }) => `${name} ${peak.mib} MiB`).join(", ");
  }

  async start({ members, hasGateway, hasTls }: Layout): Promise<void> {
    const tlsFlags = hasTls ? [`--certs=${await tenantCerts("localhost")}`] : [];
    if (hasTls) this.transport = certificates(await tenantCerts("root"));
    const ports = await freePorts(members + 1);
    const gatewayPort = ports.pop()!;
    const peers = members > 1 ? [`--peers=${ports.map((port) => `localhost:${port}`).join()}`] : [];
    for (const [at, port] of ports.entries()) {
      const name = `server-${at + 1}`;
      const dataDir = join(this.directory, name);
      const create: CreateServer = (options) => new RealServer({ ...options, id: at + 1, dataDir });
      this.members.push(await this.newServer(name, port, [...peers, ...tlsFlags], create));
    }
    if (hasGateway) {
      this.etcd = await RealEtcd.start({ flags: [`--data-dir=${join(this.directory, "etcd")}`] });
      this.etcdPeak.follow(this.etcd.members[0]!.pid);
      const endpoints = this.etcd.urls.join();
      const create: CreateServer = (options) => new RealGateway(endpoints, options);
      this.gateway = await this.newServer("gateway", gatewayPort, tlsFlags, create);
    }
    await Promise.all(this.servers.map((server) => server.start()));
    if (members > 0) await this.leader();
  }

  /** Waits for `work`, but rejects as soon as a server has failed. */
  guard<Result>(work: Promise<Result>): Promise<Result> {
    return Promise.race([this.failure, work]);
  }

  /** Rejects if a server has failed. It waits a moment, because a client can notice a server's end before this process does. */
  requireNoFailure(): Promise<void> {
    return waitAtMost(EXIT_NOTICE_MS, this.failure);
  }

  /** Returns a server's failure, which is the likely cause of `error`, or else `error` itself. */
  blame(error: unknown): Promise<unknown> {
    return this.requireNoFailure().then(
      () => error,
      (failure) => failure,
    );
  }

  /** Returns a new group of clients, which is closed with the site at the latest. */
  newClients(): Clients {
    this.closing.signal.throwIfAborted();
    const clients = new Clients();
    this.clientGroups.push(clients);
    return clients;
  }

  /** Waits until the running members agree on a leader that runs. */
  leader(): Promise<LimitedServer> {
    const running = this.members.filter(({ isRunning }) => isRunning);
    return eventually("the members agree on a leader", async () => {
      const ids = new Set(await Promise.all(running.map(async (member) => (await member.status()).leader)));
      const leader = this.members[[...ids][0]! - 1];
      return ids.size === 1 && leader?.isRunning ? leader : undefined;
    });
  }

  /** Starts the servers that are stopped, and waits until the members have applied what is committed now. */
  async startStopped(): Promise<void> {
    await Promise.all(this.servers.filter(({ isRunning }) => !isRunning).map((server) => server.start()));
    const leader = await this.leader();
    const { commitIndex } = await eventually("the leader reports its status", () => leader.status());
    for (const member of this.members) {
      const hasCaughtUp = async (): Promise<boolean> => (await member.status()).appliedIndex >= commitIndex;
      await eventually(`${member.name} catches up`, async () => (await hasCaughtUp()) || undefined);
    }
  }

  /** Writes the servers' logs to a new directory that outlasts the run, and returns its path. */
  saveLogs(label: string): string {
    const directory = mkdtempSync(join(tmpdir(), `sundial-memory-${label}-`));
    for (const { name, log } of this.servers) writeFileSync(join(directory, `${name}.log`), log);
    return directory;
  }

  async close(): Promise<void> {
    this.closing.abort();
    for (const clients of this.clientGroups) clients.close();
    this.etcdPeak.stop();
    await Promise.all([...this.servers.map((server) => server.remove()), this.etcd?.stop()]);
    rmSync(this.directory, { recursive: true, force: true });
  }

  private async newServer(
    name: string,
    port: number,
    flags: readonly string[],
    create: CreateServer,
  ): Promise<LimitedServer> {
    const { subject, transport, onFailure } = this;
    const httpPort = (await freePorts(1))[0]!;
    return new LimitedServer({ name, subject, port, httpPort, flags, create, transport, onFailure });
  }
}
