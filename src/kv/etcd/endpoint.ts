import type { Header__Output, Member__Output, RangeRequest, StatusResponse__Output } from "../gen/etcd.ts";
import type { Clock } from "../platform/ports.ts";
import type { ReportedCluster } from "./cluster-choice.ts";
import { type Envelope, EtcdConnection } from "./connection.ts";
import type { EtcdTls } from "./dial.ts";
import { hasCode, isFromLearner, unless } from "./errors.ts";
import { ACCESS_KEY } from "./keys.ts";
import { PROBE_TIMEOUT_MS } from "./policy.ts";
import { AUTHENTICATE, LEASE_LEASES, MEMBER_LIST, MEMBER_STATUS, RANGE } from "./protocol.ts";
import type { RequestMeter } from "./request-meter.ts";

export interface EtcdUser {
  readonly name: string;
  readonly password: string;
}

export interface EndpointOptions {
  readonly tls: EtcdTls;
  readonly user: EtcdUser | undefined;
  readonly clock: Clock;
  readonly meter: RequestMeter;
  /** Returns the token for a member at which the gateway cannot log in. */
  readonly borrowToken: () => string;
}

/** What a member reports about itself and its cluster. */
export interface MemberReport {
  readonly status: StatusResponse__Output;
  /** The cluster's member list, or undefined if this member does not return it. */
  readonly members: readonly Member__Output[] | undefined;
  readonly cluster: ReportedCluster;
  /** The value of `EtcdConnection.generation` when the probe was sent. */
  readonly generation: number;
}

/** Stands for the id of a leader that the member does not reveal. */
export const UNKNOWN_LEADER = "unknown";

/** The interval between calls of `leasesNeedToken`. etcd can be upgraded while the connection to its proxy lasts. */
const LEASE_PROBE_MS = 60_000;
const PROBES_KEPT = 100;
export const SMALLEST_READ: RangeRequest = { key: ACCESS_KEY, countOnly: true };

/** One address of etcd, with its connections and its login. All methods fail with an `EtcdError`. */
export class EtcdEndpoint {
  /** `http://host:port` or `https://host:port` */
  readonly url: string;
  readonly requests: EtcdConnection;
  /** Watches have their own connection, because one message can hold a thousand revisions. */
  readonly watches: EtcdConnection;
  /**
   * Lock watches have their own connection, because a stream per contended lock can use up --max-concurrent-streams.
   */
  readonly lockWatches: EtcdConnection;
  /** Carries probes and lease renewals, which must not queue behind bulk data. */
  readonly control: EtcdConnection;
  /** The shortest duration of the last three probes. A single pause of the member does not affect it. */
  roundTripMs = 0;
  /** The shortest duration of the last `PROBES_KEPT` probes. Unlike `roundTripMs`, it does not rise with a burst of load. */
  distanceMs = 0;
  /** Whether the last probe reached a gRPC proxy. */
  isProxy = false;
  private readonly options: EndpointOptions;
  private readonly probes = new Map<
    EtcdConnection,
    { readonly generation: number; readonly report: Promise<MemberReport> }
  >();
  private latestDurationsMs: readonly number[] = [];
  private pinging: Promise<Header__Output> | undefined;
  private loggingIn: Promise<void> | undefined;
  private token: string | undefined;
  /** The value of `disruptions` when the token was requested. */
  private disruptionsAtLogin = 0;
  private unansweredRequests = 0;
  /** Whether the last login returned a token. Unlike `token`, it is kept when the token expires. */
  private hasPassword = false;
  private leasesNeedToken = false;
  private nextLeaseProbeMs = 0;

  constructor(url: string, options: EndpointOptions) {
    const { tls, clock, meter } = options;
    this.url = url;
    this.options = options;
    this.requests = new EtcdConnection(url, tls, clock, 64 << 20, meter);
    this.watches = new EtcdConnection(url, tls, clock, 256 << 20, meter);
    this.lockWatches = new EtcdConnection(url, tls, clock, 256 << 20, meter);
    this.control = new EtcdConnection(url, tls, clock, 64 << 20, meter);
  }

  get connections(): EtcdConnection[] {
    return [this.requests, this.watches, this.lockWatches, this.control];
  }

  get isLoggedIn(): boolean {
    return this.token !== undefined;
  }

  get hasToken(): boolean {
    return this.isLoggedIn && this.token !== "";
  }

  get isProxyWithPassword(): boolean {
    return this.isProxy && this.hasPassword;
  }

  /**
   * Whether renewals take effect. A gRPC proxy sends them without the token. If etcd rejects that, the proxy reports
   * the remaining time as if it had succeeded.
   */
  get renewsLeases(): boolean {
    return !(this.isProxyWithPassword && this.leasesNeedToken);
  }

  /** Runs `work` with a token. If etcd rejects the token, the next call logs in again. */
  async withToken<T>(work: (token: string) => Promise<T>): Promise<T> {
    if (this.token === undefined) await this.renewToken();
    const token = this.token!;
    try {
      return await work(token);
    } catch (error) {
      if (hasCode(error, "TOKEN_OLD") && this.token === token) this.token = undefined;
      if (hasCode(error, "NO_ANSWER")) this.unansweredRequests += 1;
      throw error;
    }
  }

  /** Finds out which member is behind a connection. Concurrent calls share one probe. */
  probe(connection: EtcdConnection): Promise<MemberReport> {
    const { generation } = connection;
    const pending = this.probes.get(connection);
    if (pending?.generation === generation) return pending.report;
    const send = (): Promise<MemberReport> => this.withToken((token) => this.reportOn(connection, token));
    const report = this.renewDoubtfulToken()
      .then(send)
      .catch((error: unknown) => (hasCode(error, "TOKEN_OLD") ? send() : Promise.reject(error)))
      .finally(() => this.probes.delete(connection));
    this.probes.set(connection, { generation, report });
    return report;
  }

  /** Makes a linearizable read, which succeeds only if the member is in contact with a quorum and applies its log. */
  ping(timeoutMs: number): Promise<Header__Output> {
    this.pinging ??= this.withToken(async (token) => {
      const { header } = await this.control.ask(
        RANGE,
        SMALLEST_READ,
        { token, needsLeader: true },
        timeoutMs,
      );
      return header!;
    }).finally(() => {
      this.pinging = undefined;
    });
    return this.pinging;
  }

  close(): void {
    for (const connection of this.connections) connection.close();
  }

  /** Counts the events after which the address may lead to a restored cluster. */
  get disruptions(): number {
    return this.connections.reduce((sum, { generation }) => sum + generation, this.unansweredRequests);
  }

  /**
   * Logs in again if etcd may have been restored. A restored etcd does not reject an earlier token, but hangs until it
   * reaches the Raft index in that token.
   */
  private async renewDoubtfulToken(): Promise<void> {
    if (!this.hasToken) return;
    const isBorrowed = this.options.user === undefined;
    // Ignore a login that fails with NO_LEADER. Logging in needs a leader. Until there is one, the old token still
    // allows serializable reads.
    if (isBorrowed || this.disruptions !== this.disruptionsAtLogin)
      await this.renewToken().catch(unless("NO_LEADER"));
  }

  private renewToken(): Promise<void> {
    const { disruptions } = this;
    this.loggingIn ??= this.logIn()
      .then((token) => {
        this.token = token;
        this.hasPassword = token !== "";
        this.disruptionsAtLogin = disruptions;
      })
      .finally(() => {
        this.loggingIn = undefined;
      });
    return this.loggingIn;
  }

  private async reportOn(connection: EtcdConnection, token: string): Promise<MemberReport> {
    const { clock } = this.options;
    const { generation } = connection;
    const envelope = { token, needsLeader: false };
    const startMs = clock.nowMs();
    const [status, list] = await Promise.all([
      statusOn(connection, envelope),
      connection.ask(MEMBER_LIST, {}, envelope, PROBE_TIMEOUT_MS).catch((error: unknown) => {
        if (hasCode(error, "DENIED") || isFromLearner(error)) return undefined;
        throw error;
      }),
    ]);
    this.latestDurationsMs = [clock.nowMs() - startMs, ...this.latestDurationsMs.slice(0, PROBES_KEPT - 1)];
    this.roundTripMs = Math.min(...this.latestDurationsMs.slice(0, 3));
    this.distanceMs = Math.min(...this.latestDurationsMs);
    // Recognize a gRPC proxy by its member list, in which it lists itself with the id 0.
    this.isProxy = list?.members.some(({ id }) => id === "0") ?? false;
    if (this.isProxyWithPassword && clock.nowMs() >= this.nextLeaseProbeMs) {
      this.leasesNeedToken = await leasesNeedToken(connection);
      this.nextLeaseProbeMs = clock.nowMs() + LEASE_PROBE_MS;
    }
    const voters = list?.members.filter(({ id, isLearner }) => id !== "0" && !isLearner).map(({ id }) => id);
    const cluster = {
      id: status.header!.clusterId,
      voters: voters?.length === 0 ? undefined : voters,
      hasLeader: status.leader !== "0",
      isEmpty: Number(status.header!.revision) <= 1,
    };
    return { status, members: list?.members, cluster, generation };
  }

  private async logIn(): Promise<string> {
    const { user, borrowToken } = this.options;
    if (user === undefined) return borrowToken();
    try {
      const envelope = { token: "", needsLeader: true };
      return (await this.control.ask(AUTHENTICATE, user, envelope, PROBE_TIMEOUT_MS)).token;
    } catch (error) {
      if (hasCode(error, "NO_AUTHENTICATION")) return "";
      if (isFromLearner(error)) return borrowToken();
      if (hasCode(error, "NO_LEADER") && !this.isLoggedIn) this.control.seekOtherMember();
      throw error;
    }
  }
}

/**
 * Finds out whether etcd has the fix for CVE-2026-33413, with which both listing and renewing leases need a token.
 * The version cannot decide this, because releases with and without the fix deny their status to ordinary users.
 */
async function leasesNeedToken(connection: EtcdConnection): Promise<boolean> {
  const listing = connection.ask(LEASE_LEASES, {}, { token: "", needsLeader: false }, PROBE_TIMEOUT_MS);
  return (await listing.catch(unless("TOKEN_OLD")).catch(unless("DENIED"))) === undefined;
}

/** Fetches a member's status. If that is denied, a read reveals the member's id and whether it has a leader. */
async function statusOn(connection: EtcdConnection, envelope: Envelope): Promise<StatusResponse__Output> {
  const status = await connection.ask(MEMBER_STATUS, {}, envelope, PROBE_TIMEOUT_MS).catch(unless("DENIED"));
  if (status !== undefined) return status;
  const read = { ...SMALLEST_READ, serializable: true };
  const withLeader = await connection
    .ask(RANGE, read, { ...envelope, needsLeader: true }, PROBE_TIMEOUT_MS)
    .catch(unless("NO_LEADER"));
  const { header } = withLeader ?? (await connection.ask(RANGE, read, envelope, PROBE_TIMEOUT_MS));
  const leader = withLeader === undefined ? "0" : UNKNOWN_LEADER;
  return { header, version: "", leader, raftIndex: "0", raftAppliedIndex: "0", errors: [] };
}
