/**
 * The leader's part in changing the members of a cluster.
 *
 * Tested in `test/kv/native/cluster/members.test.ts` and `test/system/e2e/members.test.ts`.
 */

import {
  type ConfigurationResult,
  EntryKind,
  type LogIndex,
  type PlacedConfiguration,
  type Raft,
  type ServerId,
  type Term,
} from "../../../raft/index.ts";
import { type KvChange, KvStatus } from "../../gen/kv.ts";
import {
  type RaftConfiguration,
  type RaftMember,
  type RaftReadmitArgs,
  type RaftReadmitOk,
  RaftStanding,
  RaftStatus,
} from "../../gen/raft.ts";
import { Deadline } from "../../platform/deadline.ts";
import type { Clock } from "../../platform/ports.ts";
import { sleep } from "../../platform/sleep.ts";
import { LAG_WAIT_MS, PROMOTION_WAIT_MS, READMISSION_WAIT_MS } from "../policy.ts";
import { CatchUp } from "./catch-up.ts";
import { decodeConfiguration, encodeConfiguration, memberOf, withChangedMember } from "./cluster.ts";
import type { Membership, Refusal } from "./membership.ts";
import { dangerOfReadmitting, type Plan, planChange, type Situation } from "./plan-change.ts";

/** The result of a change. `server` is the changed server, or the new leader. */
export type ChangeOutcome =
  | { readonly status: typeof KvStatus.KV_OK; readonly server: ServerId }
  | { readonly status: Exclude<KvStatus, typeof KvStatus.KV_OK>; readonly message: string };

/** The end of the leader's log when a caller read the members. */
export interface SeenLog {
  readonly term: Term;
  readonly lastIndex: LogIndex;
}

export interface OtherMembers {
  isReachable(server: ServerId): boolean;
  /** Returns the incarnation (data directory id) that a member reports now, or 0 if it does not respond. */
  incarnationNow(server: ServerId): Promise<number>;
}

export interface MemberChangesParts {
  readonly raft: Pick<
    Raft,
    | "role"
    | "term"
    | "leader"
    | "configuration"
    | "committedConfiguration"
    | "propose"
    | "changeConfiguration"
    | "transferLeadership"
    | "isTransferring"
    | "status"
  >;
  readonly membership: Pick<Membership, "self" | "clusterId" | "incarnationOf" | "refusalToReadmit">;
  readonly peers: OtherMembers;
  /** Returns the best voter to take over the leadership, or 0 if there is none. */
  readonly successor: () => ServerId;
  readonly clock: Clock;
  /** Wakes the main loop, so that proposed entries are written and sent. */
  readonly wake: () => void;
  readonly electionTimeoutMs: number;
}

/** How often the result of a step is checked. */
const STEP_POLL_MS = 10;

const OUTDATED: ChangeOutcome = {
  status: KvStatus.KV_CONFLICT,
  message: "the members or the leader have changed since the caller read them",
};

/**
 * Carries out membership changes on the leader, one at a time, each as a log entry. Joining servers are promoted to
 * voters automatically when they have caught up.
 *
 * Each step is planned from the current configuration (`plan-change.ts`), so a retry or a new leader can continue a
 * change that was interrupted.
 */
export class MemberChanges {
  private readonly parts: MemberChangesParts;
  private readonly catchUp: CatchUp;
  /** The configuration from which the joining members were last read. */
  private seen: PlacedConfiguration | null = null;
  private joining: readonly RaftMember[] = [];
  /** The term that this server led last, and since when. */
  private ledTerm: Term = 0;
  private electedMs = 0;
  private isStopped = false;

  constructor(parts: MemberChangesParts) {
    this.parts = parts;
    this.catchUp = new CatchUp(parts.electionTimeoutMs);
  }

  /**
   * Carries a change out. Resolves with null when this server does not lead, or not any more: the next leader
   * goes on with it.
   * @param seen  if it is given, the change is proposed only if the members have not changed since
   */
  async change(change: KvChange, deadlineMs: number, seen?: SeenLog): Promise<ChangeOutcome | null> {
    const { raft, clock, electionTimeoutMs } = this.parts;
    const startedMs = clock.nowMs();
    const freshIndex = raft.status().lastIndex + 1;
    while (raft.role === "leader" && !this.isStopped) {
      const configuration = decodeConfiguration(raft.configuration.data);
      // Check reachability alone first. No server has stored `freshIndex` yet, so a refusal based on that entry would
      // name healthy servers too.
      const planIgnoringLag = planChange(change, this.situationIn(configuration, 0));
      if (planIgnoringLag.kind === "refuse") return planIgnoringLag;
      const isNeeded = planIgnoringLag.kind === "propose" || planIgnoringLag.kind === "handOver";
      if (isNeeded && seen !== undefined && !this.isUnchangedSince(seen)) return OUTDATED;
      const plan = planChange(change, this.situationIn(configuration, freshIndex));
      if (plan.kind === "refuse") {
        if (clock.nowMs() >= Math.min(deadlineMs, startedMs + LAG_WAIT_MS))
          return deadlineMs - startedMs < Math.min(electionTimeoutMs, LAG_WAIT_MS) ? outOfTime(plan) : plan;
        await this.probeDisks(freshIndex);
        continue;
      }
      const isCommitted = raft.configuration === raft.committedConfiguration;
      const isPatient = clock.nowMs() < Math.min(deadlineMs, startedMs + PROMOTION_WAIT_MS);
      if (isCommitted && (plan.kind === "done" || (plan.kind === "wait" && !isPatient)))
        return { status: KvStatus.KV_OK, server: plan.server };
      if (clock.nowMs() >= deadlineMs) return outOfTime(plan);
      this.advance(plan);
      await this.pause();
    }
    return null;
  }

  /**
   * Readmits a member that has lost the end of its log. It gets its new incarnation, and must catch up before it votes
   * again. The call is idempotent.
   * @returns the new configuration or a refusal, or null if the caller should retry here or at another server
   */
  async readmit(args: RaftReadmitArgs): Promise<RaftReadmitOk | Refusal | null> {
    const { raft, membership, clock } = this.parts;
    const deadline = new Deadline(clock, READMISSION_WAIT_MS);
    while (raft.role === "leader" && !this.isStopped && !deadline.hasPassed) {
      const placed = raft.configuration;
      const configuration = decodeConfiguration(placed.data);
      const member = memberOf(configuration, args.server);
      if (placed === raft.committedConfiguration) {
        if (member?.incarnation === args.incarnation) {
          const cluster = { id: membership.clusterId, index: placed.index, ...configuration };
          return { cluster, term: raft.term, leader: membership.self.server };
        }
        const obstacle = await this.obstacleTo(args, configuration);
        if (obstacle !== null) return obstacle;
        const isVoter = member!.standing === RaftStanding.RAFT_VOTER;
        const standing = isVoter ? RaftStanding.RAFT_JOINING : member!.standing;
        const changes = { incarnation: args.incarnation, standing };
        // Propose the change only if the configuration on which it is based is still current.
        if (placed === raft.configuration)
          this.propose(withChangedMember(configuration, args.server, changes));
      }
      await this.pause();
    }
    return null;
  }

  /**
   * Transfers the leadership to server `to`, or to the healthiest voter if `to` is 0. Resolves with null if the
   * request should be retried at the next leader.
   */
  async moveLeader(to: ServerId, deadlineMs: number): Promise<ChangeOutcome | null> {
    const { raft, membership, clock, wake } = this.parts;
    const self = membership.self.server;
    if (to === self) return { status: KvStatus.KV_OK, server: self };
    const problem = to === 0 ? null : this.problemWithLeader(to);
    if (problem !== null) return problem;
    if (!raft.isTransferring && raft.transferLeadership(to || this.parts.successor()) === 0)
      return unsafe("no other server is ready to lead; kv_client member list shows their state");
    wake();
    while (raft.role === "leader" || raft.leader === 0) {
      const isOver = raft.role === "leader" && !raft.isTransferring;
      if (isOver)
        return unsafe(
          `${nameOf(to)} did not take over in time; server ${self} is still the leader, but a delayed transfer may yet complete`,
        );
      if (clock.nowMs() >= deadlineMs || this.isStopped) return null;
      await this.pause();
    }
    const { leader } = raft;
    return to === 0 || to === leader ? { status: KvStatus.KV_OK, server: leader } : null;
  }

  /** Promotes the joining servers that have caught up. Call in each turn of the main loop. */
  check(): void {
    const { raft, clock } = this.parts;
    if (raft.role !== "leader") {
      this.seen = null;
      return;
    }
    if (raft.term !== this.ledTerm) this.electedMs = clock.nowMs();
    this.ledTerm = raft.term;
    this.promoteWhoCaughtUp();
  }

  /** Ends the waits of all changes in progress, because the server is stopping. */
  stop(): void {
    this.isStopped = true;
  }

  /** Indexes can be compared only within a term, because another leader may have replaced the end of the log. */
  private isUnchangedSince({ term, lastIndex }: SeenLog): boolean {
    const { raft } = this.parts;
    return raft.term === term && raft.configuration.index <= lastIndex;
  }

  /** Returns why a server cannot be readmitted, or null if it can. A copy of its directory must not replace it. */
  private async obstacleTo(
    { server, incarnation, former }: RaftReadmitArgs,
    configuration: RaftConfiguration,
  ): Promise<Refusal | null> {
    const { raft, membership, peers, clock } = this.parts;
    const refusal = membership.refusalToReadmit(server, former);
    if (refusal !== null) return refusal;
    if ((await peers.incarnationNow(server)) !== incarnation) {
      const { address } = memberOf(configuration, server)!;
      return notNow(
        `the cluster expects server ${server} at ${address}, but a server with another data directory responds there. If this server is a copy, stop it. If it has moved, see "A server that moves" in docs/operations/cluster.md`,
      );
    }
    const freshIndex = raft.status().lastIndex + 1;
    const deadline = new Deadline(clock, LAG_WAIT_MS);
    for (;;) {
      const danger = dangerOfReadmitting(server, this.situationIn(configuration, freshIndex));
      if (danger === null) return null;
      const dangerIgnoringLag = dangerOfReadmitting(server, this.situationIn(configuration, 0));
      if (dangerIgnoringLag !== null) return notNow(dangerIgnoringLag);
      if (raft.role !== "leader" || this.isStopped || deadline.hasPassed) return notNow(danger);
      await this.probeDisks(freshIndex);
    }
  }

  /**
   * Appends an empty entry unless the log has reached `index`, and then pauses. In an idle cluster, a server with a
   * failed disk looks healthy until it has to store an entry.
   */
  private probeDisks(index: LogIndex): Promise<void> {
    const { raft, wake } = this.parts;
    if (raft.status().lastIndex < index) {
      raft.propose([new Uint8Array(0)], EntryKind.NOOP);
      wake();
    }
    return this.pause();
  }

  /** @param storedIndex  a server counts only if it has stored this entry, which a hung or full disk prevents */
  private situationIn(configuration: RaftConfiguration, storedIndex: LogIndex): Situation {
    const { matchIndex } = this.parts.raft.status();
    const { self } = this.parts.membership;
    const leader = self.server;
    const isReachable = (server: ServerId): boolean =>
      (matchIndex.get(server) ?? 0) >= storedIndex &&
      (server === leader
        ? memberOf(configuration, leader)?.address === self.address
        : this.parts.peers.isReachable(server));
    return { configuration, leader, isReachable };
  }

  private advance(plan: Plan): void {
    const { raft, wake } = this.parts;
    if (plan.kind === "propose") this.propose(plan.configuration);
    if (plan.kind !== "handOver" || raft.isTransferring || this.isNewLeader) return;
    raft.transferLeadership(this.parts.successor());
    wake();
  }

  /**
   * Whether this server has led for less than an election timeout. It may have taken over in order to remove the
   * previous leader. If it is to be removed too and handed over at once, the two would alternate for ever.
   */
  private get isNewLeader(): boolean {
    const { raft, clock, electionTimeoutMs } = this.parts;
    return raft.term !== this.ledTerm || clock.nowMs() - this.electedMs < electionTimeoutMs;
  }

  /** Proposes a configuration. Callers retry if another change is pending or this leader has committed nothing yet. */
  private propose(configuration: RaftConfiguration): ConfigurationResult {
    const result = this.parts.raft.changeConfiguration(encodeConfiguration(configuration));
    if (result.outcome === "accepted") this.parts.wake();
    return result;
  }

  /**
   * Promotes a joining server that has caught up. The entry records its incarnation, so that no other data directory
   * can vote under its id.
   */
  private promoteWhoCaughtUp(): void {
    const { raft, clock, membership } = this.parts;
    if (raft.configuration !== this.seen) this.updateJoining(raft.configuration);
    if (this.joining.length === 0) return;
    const { matchIndex, lastIndex } = raft.status();
    const nowMs = clock.nowMs();
    for (const { server } of this.joining) {
      const incarnation = membership.incarnationOf(server);
      const hasCaughtUp = this.catchUp.hasCaughtUp(server, matchIndex.get(server) ?? 0, lastIndex, nowMs);
      if (!hasCaughtUp || incarnation === 0) continue;
      const changes = { standing: RaftStanding.RAFT_VOTER, incarnation };
      const configuration = decodeConfiguration(raft.configuration.data);
      if (this.propose(withChangedMember(configuration, server, changes)).outcome === "accepted") return;
    }
  }

  private updateJoining(configuration: PlacedConfiguration): void {
    this.seen = configuration;
    const { members } = decodeConfiguration(configuration.data);
    this.joining = members.filter(({ standing }) => standing === RaftStanding.RAFT_JOINING);
    this.catchUp.reset();
  }

  private problemWithLeader(to: ServerId): ChangeOutcome | null {
    const { raft, peers } = this.parts;
    const member = memberOf(decodeConfiguration(raft.configuration.data), to);
    if (member === undefined)
      return { status: KvStatus.KV_NOT_FOUND, message: `there is no server ${to} in the cluster` };
    if (member.standing !== RaftStanding.RAFT_VOTER)
      return unsafe(`server ${to} does not vote, and so cannot lead`);
    return peers.isReachable(to) ? null : unsafe(`server ${to} cannot be reached`);
  }

  private pause(): Promise<void> {
    return sleep(this.parts.clock, STEP_POLL_MS);
  }
}

function notNow(message: string): Refusal {
  return { status: RaftStatus.RAFT_NOT_NOW, message };
}

function outOfTime(plan: Plan): ChangeOutcome {
  if (plan.kind === "handOver")
    return {
      status: KvStatus.KV_BUSY,
      message: "this change requires a new leader, but no other server took over",
    };
  if (plan.kind === "propose")
    return { status: KvStatus.KV_BUSY, message: "another membership change is in progress" };
  if (plan.kind === "refuse")
    return { status: KvStatus.KV_BUSY, message: "too little time was left to check the other servers" };
  // The outcome is uncertain, because the configuration entry is in the log and may still be committed.
  return { status: KvStatus.KV_UNCERTAIN, message: "a quorum has not confirmed the change yet" };
}

function unsafe(message: string): ChangeOutcome {
  return { status: KvStatus.KV_UNSAFE, message };
}

function nameOf(server: ServerId): string {
  return server === 0 ? "the other server" : `server ${server}`;
}
