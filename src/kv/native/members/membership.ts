/**
 * Cluster membership: a server's identity, forming or joining a cluster, and adding, moving or removing members. Start
 * reading at `Membership` below, then `formation.ts` for the first start and `changes.ts` for later changes.
 */
import { logFor } from "../../../base/debug-log.ts";
import { TaskChain } from "../../../base/task-chain.ts";
import type { ConfigurationEntry } from "../../../raft/index.ts";
import {
  type RaftCommittedConfiguration,
  type RaftConfiguration,
  type RaftHeader,
  type RaftHelloRes,
  type RaftMember,
  type RaftServer,
  RaftStatus,
  type RaftVersionOk,
} from "../../gen/raft.ts";
import { decodeConfiguration, hasLeft, memberOf } from "./cluster.ts";
import type { DirectoryIdentity, PeerVersions } from "./identity.ts";

const debug = logFor("kv:membership");

/** Why a call of another server, or a call to it, is refused. */
export interface Refusal {
  readonly status: Exclude<RaftStatus, typeof RaftStatus.RAFT_OK>;
  /** An explanation for the operator of the refused server. */
  readonly message: string;
}

/**
 * Tracks which servers belong to the cluster, and the incarnation (data directory id) of each.
 *
 * Every call between servers names the cluster, the sender, the sender's incarnation and the receiver. All four are
 * checked here before anything else in the call is looked at, so that a non-member's high term cannot depose the
 * leader.
 *
 * A server accepts the members of two configurations: the latest in its log, which may not be committed yet, and the
 * latest that is known to be committed. It learns that one from its log or from other servers: so a server that was
 * away for long finds the current leader. The committed configuration is kept on the disk, since the log is trimmed.
 */
export class Membership {
  readonly self: RaftServer;
  readonly clusterId: number;
  private readonly beganWith: Uint8Array;
  /** Called when the members or their addresses may have changed. */
  onChange: () => void = () => {};
  private readonly write: (cluster: RaftCommittedConfiguration, versions: PeerVersions) => Promise<void>;
  private versions: PeerVersions;
  /** The latest configuration that is known to be committed. */
  private committed: RaftCommittedConfiguration;
  /** The latest configuration in the log, unless `committed` is later. */
  private current: RaftConfiguration;
  private seen: readonly ConfigurationEntry[] = [];
  /** The log index of the last configuration saved in the identity file. */
  private savedIndex: number;
  /** The incarnations of members that have connected for the first time, kept here until they are saved. */
  private readonly learning = new Map<number, number>();
  private readonly saves = new TaskChain();
  private isSavingDue = false;
  private hasFailed = false;

  /** @param write  durably saves the configuration and the members' versions */
  constructor(identity: DirectoryIdentity, cluster: RaftCommittedConfiguration, write: Membership["write"]) {
    this.self = { server: identity.server, incarnation: identity.incarnation, address: identity.address };
    this.clusterId = cluster.id;
    this.beganWith = Buffer.from(identity.beganWith ?? "", "hex");
    this.committed = cluster;
    this.current = cluster;
    this.savedIndex = cluster.index;
    this.write = write;
    this.versions = identity.versions ?? {};
  }

  /** The members of the latest configuration, whether or not it is committed. */
  get members(): readonly RaftMember[] {
    return this.current.members;
  }

  /** All other servers that this one accepts. */
  get peers(): readonly RaftMember[] {
    const leaving = this.committed.members.filter(
      ({ server }) => memberOf(this.current, server) === undefined,
    );
    return [...this.members, ...leaving].filter(({ server }) => server !== this.self.server);
  }

  /** The latest configuration that is known to be committed. */
  get cluster(): RaftCommittedConfiguration {
    return this.committed;
  }

  /** This server was a member once, and was removed. */
  get isRemoved(): boolean {
    return hasLeft(this.committed, this.self.server);
  }

  /** The log after this index must be kept: it holds configurations that are not yet saved elsewhere. */
  get retainedIndex(): number {
    return this.committed.index > this.savedIndex ? this.savedIndex : Number.POSITIVE_INFINITY;
  }

  /** Returns a member's incarnation (data directory id), or 0 if it is not known yet. */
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

  /** Builds the header for a call to server `to`. */
  headerFor(to: number): RaftHeader {
    return { cluster: this.clusterId, from: this.self.server, incarnation: this.self.incarnation, to };
  }

  addressOf(server: number): string | undefined {
    return memberOf(this.current, server)?.address;
  }

  /** Builds the RAFT_HELLO response, which has this server's identity and the committed configuration. */
  hello(asker: RaftServer): RaftHelloRes {
    const { self, committed: cluster, beganWith } = this;
    return { self, cluster, called: this.addressOf(asker.server) ?? "", beganWith };
  }

  /**
   * Updates the members from the log's latest and last committed configurations. Call in each turn of the main loop.
   */
  follow(latest: ConfigurationEntry, committed: ConfigurationEntry): void {
    if (latest === this.seen[0] && committed === this.seen[1]) return;
    this.seen = [latest, committed];
    this.adopt({ id: this.clusterId, index: committed.index, ...decodeConfiguration(committed.data) });
    this.current = latest.index > this.committed.index ? decodeConfiguration(latest.data) : this.committed;
    this.onChange();
  }

  /** Adopts a committed configuration that another server has reported, if it is newer than the known one. */
  hear(cluster: RaftCommittedConfiguration): void {
    if (cluster.id !== this.clusterId || cluster.index <= this.committed.index) return;
    const isLatest = (this.seen[0]?.index ?? 0) <= cluster.index;
    this.adopt(cluster);
    if (isLatest) this.current = this.committed;
    this.onChange();
  }

  /** Saves the configuration again if the last attempt failed. Call periodically. */
  retry(): void {
    if (this.hasFailed) this.save();
  }

  /** Waits for pending saves, and returns whether the committed configuration is on disk. */
  async secure(): Promise<boolean> {
    this.retry();
    await this.saves.idle();
    return this.committed.index <= this.savedIndex;
  }

  /** Returns a refusal if an up-to-date peer lists this server with another incarnation, and null otherwise. */
  exclusionBy({ cluster }: RaftHelloRes): Refusal | null {
    const incarnation = memberOf(cluster, this.self.server)?.incarnation ?? 0;
    const isOther = incarnation !== 0 && incarnation !== this.self.incarnation;
    const isUpToDate = cluster.id === this.clusterId && cluster.index >= this.committed.index;
    return isUpToDate && isOther ? otherDirectory(this.self.server) : null;
  }

  /** Returns a refusal if `server` is not a member or is known by an incarnation other than `former`, or else null. */
  refusalToReadmit(server: number, former: number): Refusal | null {
    if (memberOf(this.current, server) === undefined) return this.notMember(server);
    const known = this.incarnationOf(server);
    return known === 0 || known === former ? null : otherDirectory(server);
  }

  /**
   * Checks that a RAFT_HELLO response comes from the expected member, with its original data directory. With another
   * directory it could vote twice, or lack entries that it has acknowledged. Returns null if the check passes.
   */
  async meet(
    { server, address }: Pick<RaftServer, "server" | "address">,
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
    await this.saves.idle();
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
   * Checks a sender's id and incarnation. A newly added member has no incarnation yet, so the first one that it
   * presents is recorded permanently. Its calls are accepted only once that is on disk.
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

  /** Adopts and saves a newer committed configuration. Incarnations that it lacks are kept if they are known here. */
  private adopt(cluster: RaftCommittedConfiguration): void {
    if (cluster.index <= this.committed.index) return;
    const members = cluster.members.map((member) => ({
      ...member,
      incarnation: member.incarnation || this.incarnationOf(member.server),
    }));
    this.committed = { ...cluster, members };
    this.save();
  }

  /** Schedules a save of the identity file. Saves run one at a time, and each writes the latest state. */
  private save(): void {
    if (this.isSavingDue) return;
    this.isSavingDue = true;
    void this.saves.run(() => this.saveNow());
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
      // A failed save is not fatal. A new member's incarnation is saved at its next call, and `retry` saves the
      // configuration.
      debug("cannot save the members: %s", error);
      this.hasFailed = this.committed.index > this.savedIndex;
    }
    for (const server of learned.keys()) this.learning.delete(server);
  }
}

function withIncarnations(
  cluster: RaftCommittedConfiguration,
  learned: ReadonlyMap<number, number>,
): RaftCommittedConfiguration {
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
