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
  type RaftReadmitArgs,
  type RaftReadmitOk,
  type RaftSeat,
  RaftStanding,
  RaftStatus,
} from "../../gen/raft.ts";
import type { Clock } from "../../platform/ports.ts";
import { CatchUp } from "./catch-up.ts";
import { decodeConfiguration, encodeConfiguration, memberOf, withChangedMember } from "./cluster.ts";
import type { Membership, Refusal } from "./membership.ts";
import { dangerOfReadmitting, type Plan, planChange, type Situation } from "./plan-change.ts";

/** The result of a change. `server` is the changed server, or the new leader. */
export type ChangeOutcome =
  | { readonly status: typeof KvStatus.KV_OK; readonly server: ServerId }
  | { readonly status: Exclude<KvStatus, typeof KvStatus.KV_OK>; readonly message: string };

export interface OtherMembers {
  isReachable(server: ServerId): boolean;
  /** Which data directory answers for another member; 0: none does. */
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
  readonly clock: Clock;
  /** Asks for a turn in which what was proposed is written and sent. */
  readonly wake: () => void;
  readonly electionTimeoutMs: number;
}

/** How long a promotion waits for the learner to catch up. After that the learner becomes a voter later. */
const PROMOTION_WAIT_MS = 1_000;
/** How long a change waits for the voters that it depends on to store an entry that is newer than the request. */
const LAG_WAIT_MS = 2_000;
/** After this time a server that wants to be readmitted gets an answer, and asks again. */
const READMISSION_WAIT_MS = 2_000;
/** How often the result of a step is checked. */
const LOOK_MS = 10;

/**
 * The leader's part in changing who takes part in the cluster: one change at a time, each an entry of the
 * log. Servers that are joining become voters by themselves when they have caught up.
 *
 * A change is carried out step by step, each planned from what there is by then (`plan-change.ts`). So it
 * does not matter whether a step was made by an earlier try, or by another leader.
 */
export class MemberChanges {
  private readonly parts: MemberChangesParts;
  private readonly catchUp: CatchUp;
  /** The configuration from which the joining members were last read. */
  private seen: PlacedConfiguration | null = null;
  private joining: readonly RaftSeat[] = [];
  /** The term that this server led last, and since when. */
  private ledTerm: Term = 0;
  private tookOfficeMs = 0;
  private isStopped = false;

  constructor(parts: MemberChangesParts) {
    this.parts = parts;
    this.catchUp = new CatchUp(parts.electionTimeoutMs);
  }

  /**
   * Carries a change out. Resolves with null when this server does not lead, or not any more: the next leader
   * goes on with it.
   */
  async change(change: KvChange, deadlineMs: number): Promise<ChangeOutcome | null> {
    const { raft, clock, electionTimeoutMs } = this.parts;
    const startedMs = clock.nowMs();
    const freshIndex = raft.status().lastIndex + 1;
    while (raft.role === "leader" && !this.isStopped) {
      const configuration = decodeConfiguration(raft.configuration.data);
      // No server has the fresh entry at first, so a refusal based on it would name healthy servers too.
      const planIgnoringLag = planChange(change, this.situationIn(configuration, 0));
      if (planIgnoringLag.kind === "refuse") return planIgnoringLag;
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
   * Replaces a member by itself with a new incarnation, which has to catch up before it votes: its disk has
   * lost the end of its log. Asking again gives the same answer.
   *
   * @returns why it cannot be; null when another server is to be asked, or this one again
   */
  async readmit(args: RaftReadmitArgs): Promise<RaftReadmitOk | Refusal | null> {
    const { raft, membership, clock } = this.parts;
    const deadlineMs = clock.nowMs() + READMISSION_WAIT_MS;
    while (raft.role === "leader" && !this.isStopped && clock.nowMs() < deadlineMs) {
      const placed = raft.configuration;
      const configuration = decodeConfiguration(placed.data);
      const seat = memberOf(configuration, args.server);
      if (placed === raft.committedConfiguration) {
        if (seat?.incarnation === args.incarnation) {
          const cluster = { id: membership.clusterId, index: placed.index, ...configuration };
          return { cluster, term: raft.term, leader: membership.self.server };
        }
        const obstacle = await this.obstacleTo(args, configuration);
        if (obstacle !== null) return obstacle;
        const isVoter = seat!.standing === RaftStanding.RAFT_VOTER;
        const standing = isVoter ? RaftStanding.RAFT_JOINING : seat!.standing;
        const changes = { incarnation: args.incarnation, standing };
        // Something else may have changed meanwhile.
        if (placed === raft.configuration)
          this.propose(withChangedMember(configuration, args.server, changes));
      }
      await this.pause();
    }
    return null;
  }

  /**
   * Hands leadership over, to whichever server is ready soonest where `to` is 0. Resolves with null when the
   * next leader is to be asked.
   */
  async moveLeader(to: ServerId, deadlineMs: number): Promise<ChangeOutcome | null> {
    const { raft, membership, clock, wake } = this.parts;
    const self = membership.self.server;
    if (to === self) return { status: KvStatus.KV_OK, server: self };
    const problem = to === 0 ? null : this.problemWithLeader(to);
    if (problem !== null) return problem;
    if (!raft.isTransferring && raft.transferLeadership(to) === 0)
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

  /** To be called at each turn. */
  check(): void {
    const { raft, clock } = this.parts;
    if (raft.role !== "leader") {
      this.seen = null;
      return;
    }
    if (raft.term !== this.ledTerm) this.tookOfficeMs = clock.nowMs();
    this.ledTerm = raft.term;
    this.promoteWhoCaughtUp();
  }

  /** The server stops: nobody is waited for any more. */
  stop(): void {
    this.isStopped = true;
  }

  /** Why a server cannot be readmitted, for now or for good. A copy of its data must not take its place. */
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
        `the cluster expects server ${server} at ${address}, but a server with another data directory responds there. If this server is a copy, stop it. If it has moved, see "A server that moves" in docs/operations.md`,
      );
    }
    const freshIndex = raft.status().lastIndex + 1;
    const deadlineMs = clock.nowMs() + LAG_WAIT_MS;
    for (;;) {
      const danger = dangerOfReadmitting(server, this.situationIn(configuration, freshIndex));
      if (danger === null) return null;
      const dangerIgnoringLag = dangerOfReadmitting(server, this.situationIn(configuration, 0));
      if (dangerIgnoringLag !== null) return notNow(dangerIgnoringLag);
      if (raft.role !== "leader" || this.isStopped || clock.nowMs() >= deadlineMs) return notNow(danger);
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
    if (plan.kind !== "handOver" || raft.isTransferring || this.isNewInOffice) return;
    raft.transferLeadership();
    wake();
  }

  /**
   * A new leader may have taken over in order to remove the previous one. If it is to be removed
   * itself and handed over at once, the two would take turns for ever.
   */
  private get isNewInOffice(): boolean {
    const { raft, clock, electionTimeoutMs } = this.parts;
    return raft.term !== this.ledTerm || clock.nowMs() - this.tookOfficeMs < electionTimeoutMs;
  }

  /** Where another change is under way, or it is too early, it is tried again. */
  private propose(configuration: RaftConfiguration): ConfigurationResult {
    const result = this.parts.raft.changeConfiguration(encodeConfiguration(configuration));
    if (result.outcome === "accepted") this.parts.wake();
    return result;
  }

  /** The entry that makes a server a voter says which data directory speaks for it: no other one ever may. */
  private promoteWhoCaughtUp(): void {
    const { raft, clock, membership } = this.parts;
    if (raft.configuration !== this.seen) this.lookWhoIsJoining(raft.configuration);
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

  private lookWhoIsJoining(configuration: PlacedConfiguration): void {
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
    return new Promise((resolve) => {
      this.parts.clock.after(LOOK_MS, resolve);
    });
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
  // The entry is in the log, and may still be committed.
  return { status: KvStatus.KV_UNCERTAIN, message: "a quorum has not confirmed the change yet" };
}

function unsafe(message: string): ChangeOutcome {
  return { status: KvStatus.KV_UNSAFE, message };
}

function nameOf(server: ServerId): string {
  return server === 0 ? "the other server" : `server ${server}`;
}
