import { randomBytes } from "node:crypto";
import { rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import type { KvClient } from "../kv/client/kv-client.ts";
import { KV_ALARM_TLS_OFF } from "../kv/gen/kv.ts";
import { Deadline } from "../kv/platform/deadline.ts";
import { processClock } from "../kv/platform/process-clock.ts";
import { sleep } from "../kv/platform/sleep.ts";
import { warnOfOption } from "../oncrpc/option-warning.ts";
import { Clients, type EmbeddedClientOptions } from "./clients.ts";
import { EmbeddedServerError } from "./errors.ts";
import { CLUSTER_OPTIONS, checkOptions, LEADER_OPTIONS } from "./flags.ts";
import type { ClusterOptions, ClusterUser } from "./options.ts";
import { LOOPBACK, type ReservedPort, reservePort } from "./reserved-port.ts";
import { EmbeddedServer } from "./server.ts";

const CERTS = "certs";
const LEADER_TIMEOUT_MS = 60_000;
const STATUS_TIMEOUT_MS = 1_000;
const POLL_INTERVAL_MS = 10;

/**
 * Starts a temporary cluster on free ports. Resolves when it has a leader. Closing it deletes its data.
 * @throws EmbeddedServerError if an option is invalid or a server cannot start
 */
export async function startCluster(options: ClusterOptions = {}): Promise<EmbeddedCluster> {
  checkOptions(options, CLUSTER_OPTIONS);
  const { size = 3, tls, ...common } = options;
  // Without TLS, only the directory's name is chosen here. The servers create it after they have checked their options.
  const directory = resolve(tmpdir(), `sundial-${randomBytes(8).toString("hex")}`);
  const certs = tls && join(directory, CERTS);
  const admin = tls && `user:${tls.user}`;
  const ports = await prepare(size, directory, tls);
  const peers = ports.map(({ port }, index) => `${index + 1}@${LOOPBACK}:${port}`);
  const servers = ports.map((port, index) => {
    const id = index + 1;
    const dataDir = join(directory, String(id));
    const own = { ...common, id, host: LOOPBACK, peers, dataDir, certs, admin };
    return new EmbeddedServer(own, port, directory);
  });
  const cluster = new EmbeddedCluster(servers, directory, certs);
  try {
    await Promise.all(servers.map((server) => server.restart()));
    const leader = await cluster.leader();
    if (common.restore !== undefined && tls === undefined) await warnIfUnreadable(leader);
  } catch (error) {
    // Ignore a failure of the cleanup, so that the caller gets the error that prevented the start.
    await cluster.close().catch(() => {});
    throw error;
  }
  return cluster;
}

/** Reserves the servers' ports, and writes the certificates if there are any. A failure undoes both. */
async function prepare(
  size: number,
  directory: string,
  tls: ClusterUser | undefined,
): Promise<ReservedPort[]> {
  const ports: ReservedPort[] = [];
  try {
    while (ports.length < size) ports.push(await reservePort());
    if (tls !== undefined) {
      const { writeTemporaryCertificates } = await import("./temporary-certificates.ts");
      await writeTemporaryCertificates(join(directory, CERTS), tls);
    }
  } catch (error) {
    for (const port of ports) port.release();
    await rm(directory, { recursive: true, force: true }).catch(() => {});
    throw error;
  }
  return ports;
}

/** Warns if the restored data has permissions, because a cluster without TLS then denies every read and write. */
async function warnIfUnreadable(server: EmbeddedServer): Promise<void> {
  const client = server.client();
  const reports = await client.status().finally(() => client.close());
  if (reports.some((report) => report.up && report.status.alarms & KV_ALARM_TLS_OFF))
    warnOfOption(
      'startCluster: the backup has permissions, so all reads and writes without TLS are denied; add tls: { user: "NAME" }',
    );
}

/** A temporary cluster on the loopback interface. */
export class EmbeddedCluster {
  /** The servers in the order of their ids, which start at 1. */
  readonly servers: readonly EmbeddedServer[];
  /** The `host:port` of each server. */
  readonly addresses: readonly string[];
  /** With the `tls` option, the directory of the user's certificate, for `--certs` or `certificates`. */
  readonly certs: string | undefined;
  private readonly directory: string;
  private readonly clients: Clients;
  private readonly statusClient: KvClient;
  private closing: Promise<void> | undefined;

  /** @internal */
  constructor(servers: readonly EmbeddedServer[], directory: string, certs: string | undefined) {
    this.servers = Object.freeze(servers);
    this.addresses = Object.freeze(servers.map((server) => server.address));
    this.certs = certs;
    this.directory = directory;
    this.clients = new Clients(certs);
    this.statusClient = this.client();
  }

  /** Creates a client that uses all servers. Closing the cluster also closes the client. */
  client(options?: EmbeddedClientOptions): KvClient {
    return this.clients.create(this.addresses, options);
  }

  /**
   * Waits until a majority of the servers respond and all that respond agree on the leader, and returns the leader.
   * @throws EmbeddedServerError `TIMEOUT` after `timeoutMs` (default: 60,000), or `CLOSED`
   */
  async leader(options: { readonly timeoutMs?: number | undefined } = {}): Promise<EmbeddedServer> {
    checkOptions(options, LEADER_OPTIONS);
    const { timeoutMs = LEADER_TIMEOUT_MS } = options;
    const deadline = new Deadline(processClock, timeoutMs);
    do {
      const leader = await this.agreedLeader(Math.min(timeoutMs, STATUS_TIMEOUT_MS)).finally(() =>
        this.requireOpen(),
      );
      if (leader !== undefined) return leader;
      await sleep(processClock, POLL_INTERVAL_MS);
    } while (!deadline.hasPassed);
    const states = this.servers.map(describeState).join("; ");
    throw new EmbeddedServerError("TIMEOUT", `the cluster has no leader after ${timeoutMs} ms: ${states}`);
  }

  /** Closes the cluster's clients, ends its servers, releases their ports and deletes their data. */
  close(): Promise<void> {
    this.closing ??= this.destroy();
    return this.closing;
  }

  /** Calls `close`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.close();
  }

  private requireOpen(): void {
    if (this.closing !== undefined) throw new EmbeddedServerError("CLOSED", "the cluster is closed");
  }

  private async agreedLeader(timeoutMs: number): Promise<EmbeddedServer | undefined> {
    const reports = (await this.statusClient.status({ timeoutMs })).filter((report) => report.up);
    const members = this.servers.filter(({ error }) => error?.code !== "REMOVED");
    if (reports.length <= members.length / 2) return undefined;
    const leader = members.find(({ id }) => reports.every(({ status }) => status.leader === id));
    // Require a response from the leader itself, because followers report a dead leader until they notice its failure.
    return reports.some(({ address }) => address === leader?.address) ? leader : undefined;
  }

  private async destroy(): Promise<void> {
    this.clients.close();
    // Kill the servers without a clean shutdown, because their data is about to be deleted.
    await Promise.allSettled(this.servers.flatMap((server) => [server.kill(), server.close()]));
    await rm(this.directory, { recursive: true, force: true });
  }
}

function describeState({ id, pid, error }: EmbeddedServer): string {
  if (error !== undefined) return `server ${id} failed (${error.message})`;
  return `server ${id} is ${pid === undefined ? "down" : "running"}`;
}
