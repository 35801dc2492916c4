import { KvStatus } from "../gen/kv.ts";
import { Deadline } from "../platform/deadline.ts";
import type { Clock } from "../platform/ports.ts";
import { belongsTo, type ClusterIdentity, firstCluster, replacementOf } from "./cluster-choice.ts";
import type { EtcdConnection } from "./connection.ts";
import type { EtcdEndpoint, MemberReport } from "./endpoint.ts";
import { EtcdError, strayText, timedOut } from "./errors.ts";
import { SURVEY_MS } from "./policy.ts";
import { EtcdTimeline } from "./timeline.ts";

/** The result of probing all endpoints. */
export interface Survey {
  /** The reports from the gateway's own cluster. */
  readonly reports: ReadonlyMap<EtcdEndpoint, MemberReport>;
  /** The endpoints that responded, but not for the gateway's cluster. */
  readonly strays: readonly EtcdEndpoint[];
  readonly failures: readonly EtcdError[];
}

/** Ties the gateway to one etcd cluster. A connection carries requests only after its member has been verified. */
export class ClusterPin {
  readonly timeline: EtcdTimeline = new EtcdTimeline();
  /** Counts the connections that have been verified. Each of them may be the first to reach a restored cluster. */
  admissions = 0;
  private readonly endpoints: readonly EtcdEndpoint[];
  private readonly clock: Clock;
  private cluster: ClusterIdentity | undefined;
  private hasData = false;

  constructor(endpoints: readonly EtcdEndpoint[], clock: Clock) {
    this.endpoints = endpoints;
    this.clock = clock;
  }

  /** The id of the cluster, or undefined until a cluster has been chosen. */
  get id(): string | undefined {
    return this.cluster?.id;
  }

  /** Records the revision of a response from the cluster. An empty cluster has revision 1. */
  noteRevision(revision: string): void {
    this.hasData ||= Number(revision) > 1;
  }

  /** Rejects with `EtcdError` unless the connection leads to the gateway's cluster. */
  async verify(endpoint: EtcdEndpoint, connection: EtcdConnection): Promise<void> {
    if (this.cluster === undefined) {
      const survey = await this.survey();
      if (this.cluster === undefined) throw reasonForNoCluster(survey);
    }
    if (this.admit(connection, await endpoint.probe(connection))) return;
    connection.seekOtherMember();
    throw new EtcdError("UNREACHABLE", KvStatus.KV_UNAVAILABLE, strayText(endpoint.url));
  }

  /**
   * Probes all endpoints, and chooses or changes the cluster if their reports justify it.
   * @param unlisted  members of the cluster that are not among the configured endpoints
   */
  async survey(unlisted: readonly EtcdEndpoint[] = []): Promise<Survey> {
    const before = this.timeline.progress;
    const responses = new Map<EtcdEndpoint, MemberReport>();
    const failures: EtcdError[] = [];
    await Promise.all(
      [...this.endpoints, ...unlisted].map(async (endpoint) => {
        try {
          const timeoutMs = SURVEY_MS + 4 * endpoint.roundTripMs;
          const report = await new Deadline(this.clock, timeoutMs).race(endpoint.probe(endpoint.control));
          if (report === undefined) failures.push(timedOut(endpoint.url));
          else responses.set(endpoint, report);
        } catch (error) {
          if (!(error instanceof EtcdError)) throw error;
          failures.push(error);
        }
      }),
    );
    if (![...responses].some(([{ control }, report]) => this.admit(control, report))) this.choose(responses);
    const reports = new Map([...responses].filter(([{ control }, report]) => this.admit(control, report)));
    for (const { status } of reports.values()) this.noteRevision(status.header!.revision);
    for (const [endpoint, { cluster, status }] of responses) {
      if (reports.has(endpoint) && cluster.hasLeader)
        this.timeline.advance(before, Number(status.header!.revision), Number(status.raftIndex));
      else endpoint.control.seekOtherMember();
    }
    this.followMembership([...reports.values()]);
    return { reports, strays: [...responses.keys()].filter((endpoint) => !reports.has(endpoint)), failures };
  }

  private choose(responses: ReadonlyMap<EtcdEndpoint, MemberReport>): void {
    const { cluster: old, endpoints } = this;
    const reported = endpoints.flatMap((endpoint) => responses.get(endpoint)?.cluster ?? []);
    if (old === undefined) {
      const first = firstCluster(reported, endpoints.length);
      this.cluster = first;
      this.hasData = first !== undefined && reported.some((one) => !one.isEmpty && belongsTo(first, one));
      return;
    }
    const replacement = replacementOf(old, reported, endpoints.length);
    if (replacement === undefined) return;
    this.cluster = replacement;
    this.hasData = false;
    for (const { connections } of endpoints) for (const connection of connections) connection.distrust();
    this.timeline.restart("another cluster has taken over its endpoints");
  }

  private admit(connection: EtcdConnection, { cluster, status, generation }: MemberReport): boolean {
    if (this.cluster === undefined) return false;
    // Detect a wiped cluster by its emptiness, because ids do not reveal it. Members that restart with the same flags
    // but without their data get the same ids again.
    const hasLostData = this.hasData && cluster.isEmpty;
    // On a verified connection, only the cluster id is compared. The voters may have changed, but a member cannot move
    // to another cluster without a restart, which breaks the connection.
    const isOwn = connection.isVerified
      ? cluster.id === this.cluster.id
      : belongsTo(this.cluster, cluster) && !hasLostData;
    if (isOwn && !connection.isVerified) {
      this.admissions += 1;
      this.timeline.noteNewConnection(connection, status);
    }
    if (isOwn) connection.trust(generation, status.version);
    else connection.distrust();
    return isOwn;
  }

  private followMembership(reports: readonly MemberReport[]): void {
    const [latest] = reports
      .filter(({ cluster }) => cluster.hasLeader && cluster.voters !== undefined)
      .sort((a, b) => Number(b.status.raftAppliedIndex) - Number(a.status.raftAppliedIndex));
    if (latest !== undefined) this.cluster = latest.cluster;
  }
}

function reasonForNoCluster({ strays, failures }: Survey): EtcdError {
  if (strays.length === 0) return failures.find(({ code }) => code !== "UNREACHABLE") ?? failures[0]!;
  const urls = strays.map(({ url }) => url).join(", ");
  return new EtcdError(
    "UNREACHABLE",
    KvStatus.KV_UNAVAILABLE,
    `cannot determine which etcd cluster to serve: no cluster at ${urls} accounts for most endpoints, or that cluster is empty while another has data; start the other members, or list only one cluster's members in --etcd`,
  );
}
