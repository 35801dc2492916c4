import { logFor } from "../../../base/debug-log.ts";
import type { ConfigurationEntry } from "../../../raft/index.ts";
import {
  type RaftCluster,
  type RaftConfiguration,
  type RaftHeader,
  type RaftHelloRes,
  type RaftMember,
  type RaftSeat,
  RaftStatus,
  type RaftVersionOk,
} from "../../gen/raft.ts";
import { decodeConfiguration, hasLeft, memberOf } from "./cluster.ts";
import type { Identity, PeerVersions } from "./identity.ts";

const debug = logFor("kv:membership");

/** Why a call of another server, or a call to it, is refused. */
export interface Refusal {
  readonly status: Exclude<RaftStatus, typeof RaftStatus.RAFT_OK>;
  /** For the operator of the server that is refused. */
  readonly message: string;
}

/**
 * Knows which servers belong to the cluster, and which data directory speaks for each.
 *
 * Every call between servers names the cluster, the sender, the sender's incarnation and the receiver. All
 * four are checked here before anything else in the call is looked at, so that a stranger's high term deposes
 * nobody.
 *
 * A server accepts the members of two configurations: the latest in its log, which may not be committed yet,
 * and the latest that is known to be committed. It learns that one from its log or from other servers: so a
 * server that was away for long finds the current leader. The committed configuration is kept on the disk,
 * since the log is cut.
 */
export class Membership {
  readonly self: RaftMember;
  readonly clusterId: number;
  private readonly beganWith: Uint8Array;
  /** Called when other servers than before are members, or at other addresses. */
  onChange: () => void = () => {};
  private readonly write: (cluster: RaftCluster, versions: PeerVersions) => Promise<void>;
  private versions: PeerVersions;
  /** The latest configuration that is known to be committed. */
  private committed: RaftCluster;
  /** The latest configuration in the log, unless `committed` is later. */
  private current: RaftConfiguration;
  private seen: readonly ConfigurationEntry[] = [];
  /** Up to where configurations are on disk. */
  private savedIndex: number;
  /** Incarnations of members that are met for the first time, until they are on disk. */
  private readonly learning = new Map<number, number>();
  private saving: Promise<void> = Promise.resolve();
  private isSavingDue = false;
  private hasFailed = false;

  /** @param write  makes what is known of the cluster durable */
  constructor(identity: Identity, cluster: RaftCluster, write: Membership["write"]) {
    this.self = { server: identity.server, incarnation: identity.incarnation, address: identity.address };
    this.clusterId = cluster.id;
    this.beganWith = Buffer.from(identity.beganWith ?? "", "hex");
    this.committed = cluster;
    this.current = cluster;
    this.savedIndex = cluster.index;
    this.write = write;
    this.versions = identity.versions ?? {};
  }

  /** By the latest configuration, committed or not. */
  get members(): readonly RaftSeat[] {
    return this.current.members;
  }

  /** All other servers that this one accepts. */
  get peers(): readonly RaftSeat[] {
    const leaving = this.committed.members.filter(
      ({ server }) => memberOf(this.current, server) === undefined,
    );
    return [...this.members, ...leaving].filter(({ server }) => server !== this.self.server);
  }

  /** The latest configuration that is known to be committed. */
  get cluster(): RaftCluster {
    return this.committed;
  }

  /** This server was a member once, and was removed. */
  get isRemoved(): boolean {
    return hasLeft(this.committed, this.self.server);
  }

  /** The log after this index must be kept: it holds configurations that are not yet saved elsewhere. */
  get heldIndex(): number {
    return this.committed.index > this.savedIndex ? this.savedIndex : Number.POSITIVE_INFINITY;
  }

  /** Which data directory speaks for a server; 0: it was never heard of. */
  incarnationOf(server: number): number {
    return memberOf(this.current, server)?.incarnation || memberOf(this.committed, server)?.incarnation || 0;
  }

  /** The version that a member last reported, possibly before this server was restarted. */
  versionOf(server: number): RaftVersionOk | undefined {
    return this.versions[server];
  }

  recordVersion(server: number, version: RaftVersionOk): void {
    const known = this.versionOf(server);
    if (known?.level === version.level && known.software === version.software) return;
    const kept = Object.entries(this.versions).filter(([id]) => !hasLeft(this.committed, Number(id)));
    this.versions = { ...Object.fromEntries(kept), [server]: version };
    this.save();
  }

  /** What goes in front of every call to `to`. */
  headerFor(to: number): RaftHeader {
    return { cluster: this.clusterId, from: this.self.server, incarnation: this.self.incarnation, to };
  }

  addressOf(server: number): string | undefined {
    return memberOf(this.current, server)?.address;
  }

  /** What this server says of itself and of the cluster to one that asks. */
  hello(asker: RaftMember): RaftHelloRes {
    const { self, committed: cluster, beganWith } = this;
    return { self, cluster, called: this.addressOf(asker.server) ?? "", beganWith };
  }

  /**
   * To be called at each turn with the configurations of the log: the latest, and the latest that is
   * committed.
   */
  follow(latest: ConfigurationEntry, committed: ConfigurationEntry): void {
    if (latest === this.seen[0] && committed === this.seen[1]) return;
    this.seen = [latest, committed];
    this.adopt({ id: this.clusterId, index: committed.index, ...decodeConfiguration(committed.data) });
    this.current = latest.index > this.committed.index ? decodeConfiguration(latest.data) : this.committed;
    this.onChange();
  }

  /** Another server says which configuration is the latest that is committed. */
  hear(cluster: RaftCluster): void {
    if (cluster.id !== this.clusterId || cluster.index <= this.committed.index) return;
    const isLatest = (this.seen[0]?.index ?? 0) <= cluster.index;
    this.adopt(cluster);
    if (isLatest) this.current = this.committed;
    this.onChange();
  }

  /** Writes what could not be written before. To be called now and then. */
  retry(): void {
    if (this.hasFailed) this.save();
  }

  /** Resolves when nothing is being written; with false when what is known of the cluster could not be. */
  async secure(): Promise<boolean> {
    this.retry();
    await this.saving;
    return this.committed.index <= this.savedIndex;
  }

  /**
   * Checks as which member another server knows this one, provided that it has heard as much of the cluster.
   */
  exclusionBy({ cluster }: RaftHelloRes): Refusal | null {
    const incarnation = memberOf(cluster, this.self.server)?.incarnation ?? 0;
    const isOther = incarnation !== 0 && incarnation !== this.self.incarnation;
    const isUpToDate = cluster.id === this.clusterId && cluster.index >= this.committed.index;
    return isUpToDate && isOther ? otherDirectory(this.self.server) : null;
  }

  /**
   * Why a server that was known by the incarnation `former` is not to be taken for another one; null: it is.
   */
  refusalToReadmit(server: number, former: number): Refusal | null {
    if (memberOf(this.current, server) === undefined) return this.notMember(server);
    const known = this.incarnationOf(server);
    return known === 0 || known === former ? null : otherDirectory(server);
  }

  /**
   * Looks at who answers at the address of `member`. Its answers count only when it is known to be the
   * member, with the data directory it always had: it could vote twice, or confirm entries that it has lost
   * since.
   */
  async meet(
    { server, address }: Pick<RaftMember, "server" | "address">,
    { self, cluster }: RaftHelloRes,
  ): Promise<Refusal | null> {
    if (cluster.id === 0)
      return refusal(RaftStatus.RAFT_NOT_FORMED, `the server at ${address} has not joined its cluster yet`);
    if (cluster.id !== this.clusterId)
      return refusal(
        RaftStatus.RAFT_WRONG_CLUSTER,
        `the server at ${address} belongs to another cluster than this server's data directory; check whether that directory was recreated or swapped`,
      );
    if (self.server !== server)
      return refusal(RaftStatus.RAFT_WRONG_SERVER, `${address} is server ${self.server}, not ${server}`);
    this.checkSender(server, self.incarnation);
    await this.saving;
    return this.checkSender(server, self.incarnation);
  }

  /** Checks the sender of a call. */
  check(header: RaftHeader): Refusal | null {
    return this.checkReceiver(header) ?? this.checkSender(header.from, header.incarnation);
  }

  /** Checks the receiver that a call names. */
  checkReceiver(header: Pick<RaftHeader, "cluster" | "to">): Refusal | null {
    const { server, address } = this.self;
    if (header.cluster !== this.clusterId) {
      const message = `server ${server} at ${address} belongs to another cluster`;
      return refusal(RaftStatus.RAFT_WRONG_CLUSTER, message);
    }
    if (header.to === server) return null;
    return refusal(RaftStatus.RAFT_WRONG_SERVER, `${address} is server ${server}, not ${header.to}`);
  }

  /**
   * A member that was just added is known by its id alone. It is taken for the first data directory that
   * speaks for it, and for that one only from then on. What it says counts only once that is on disk.
   */
  private checkSender(server: number, incarnation: number): Refusal | null {
    const isCommitted = memberOf(this.committed, server) !== undefined;
    if (!isCommitted && memberOf(this.current, server) === undefined) return this.notMember(server);
    const known = this.incarnationOf(server);
    if (known === incarnation) return null;
    if (known !== 0) return otherDirectory(server);
    if (isCommitted && !this.learning.has(server)) {
      this.learning.set(server, incarnation);
      this.save();
    }
    return refusal(
      RaftStatus.RAFT_NOT_FORMED,
      `still recording the identity of server ${server}, which has connected for the first time`,
    );
  }

  private notMember(server: number): Refusal {
    if (hasLeft(this.committed, server))
      return refusal(RaftStatus.RAFT_REMOVED, `server ${server} was removed from the cluster`);
    const ids = this.members.map((member) => member.server).join(", ");
    return refusal(RaftStatus.RAFT_NOT_MEMBER, `server ${server} is not a member of the cluster of ${ids}`);
  }

  /**
   * A configuration may know a member by its id alone. If this server has met that member, it keeps the
   * incarnation that it has seen.
   */
  private adopt(cluster: RaftCluster): void {
    if (cluster.index <= this.committed.index) return;
    const members = cluster.members.map((member) => ({
      ...member,
      incarnation: member.incarnation || this.incarnationOf(member.server),
    }));
    this.committed = { ...cluster, members };
    this.save();
  }

  /** One write at a time: each replaces the file, with all that is known by then. */
  private save(): void {
    if (this.isSavingDue) return;
    this.isSavingDue = true;
    this.saving = this.saving.then(() => this.saveNow());
  }

  private async saveNow(): Promise<void> {
    this.isSavingDue = false;
    this.hasFailed = false;
    const learned = new Map(this.learning);
    const cluster = withIncarnations(this.committed, learned);
    try {
      await this.write(cluster, this.versions);
      this.savedIndex = cluster.index;
      const isLatest = this.current === this.committed;
      this.committed = withIncarnations(this.committed, learned);
      if (isLatest) this.current = this.committed;
    } catch (error) {
      // A member that was met for the first time stays unknown until its next call; `retry` writes the rest.
      debug("cannot save the members: %s", error);
      this.hasFailed = this.committed.index > this.savedIndex;
    }
    for (const server of learned.keys()) this.learning.delete(server);
  }
}

function withIncarnations(cluster: RaftCluster, learned: ReadonlyMap<number, number>): RaftCluster {
  const members = cluster.members.map((member) => ({
    ...member,
    incarnation: learned.get(member.server) ?? member.incarnation,
  }));
  return { ...cluster, members };
}

function refusal(status: Refusal["status"], message: string): Refusal {
  return { status, message };
}

function otherDirectory(server: number): Refusal {
  return refusal(
    RaftStatus.RAFT_WRONG_INCARNATION,
    `server ${server} has another data directory than before; a server that lost its data must not come back under the same id: kv_client member remove ${server}, member add, and start it with the new id`,
  );
}
