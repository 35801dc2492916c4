import type {
  LogIndex,
  LogPosition,
  Message,
  Raft,
  Ready,
  Term,
  VoteRequest,
} from "../../../src/raft/index.ts";
import type { ConsensusWitness } from "./consensus-witness.ts";
import type { Violations } from "./violations.ts";

/**
 * Holds one process to rules of Raft that do harm only after a long chain of bad luck when they are broken, and so would
 * hardly ever be seen to be:
 *
 *  - a vote goes only to a candidate whose log is at least as up to date as the voter's (§5.4.1), and to nobody as long as
 *    a leader is heard (§6)
 *  - a leader begins with an entry of its own term (§8), and commits by counting only such (§5.4.2)
 *  - the index at which a read is confirmed is at or behind all that was committed when it was asked for (dissertation §6.4),
 *    and whoever asked hears of it when the server leads no more
 *  - what is said to be on the disk of every member is
 */
export class RuleWitness {
  private readonly id: number;
  private readonly raft: Raft;
  private readonly consensus: Pick<ConsensusWitness, "commitIndex" | "isEverywhere">;
  private readonly violations: Violations;
  /** The term of the leader that was heard last, and how many ticks ago. */
  private heardTerm: Term = 0;
  private heardTicks: number = Number.POSITIVE_INFINITY;
  private ledTerm: Term = 0;
  private commitIndex: LogIndex;
  private restoredIndex: LogIndex = 0;
  private discardIndex: LogIndex = 0;
  /** By the number of the read: what was committed somewhere when it was asked for. */
  private readonly floors = new Map<number, LogIndex>();

  constructor(
    id: number,
    raft: Raft,
    consensus: Pick<ConsensusWitness, "commitIndex" | "isEverywhere">,
    violations: Violations,
  ) {
    this.id = id;
    this.raft = raft;
    this.consensus = consensus;
    this.violations = violations;
    this.commitIndex = raft.commitIndex;
    this.watchVotes();
    this.watchLeader();
    this.watchReads();
    this.watchCommits();
  }

  private watchVotes(): void {
    const { raft, id, violations } = this;
    const receive = raft.receive.bind(raft);
    raft.receive = (message: Message) => {
      // It may cut off a change of the members, by which the server has counted until now.
      if (message.kind === "appendRequest") this.checkDiscard(raft["state"]);
      if (message.kind === "appendRequest" && message.term >= raft.term) this.hears(message.term);
      if (message.kind !== "voteRequest" || message.preVote) return receive(message);
      const { isBehind, hearsLeader } = this.reasonsAgainst(message);
      const hadVote = this.hasVoteFor(message);
      receive(message);
      if (hadVote || !this.hasVoteFor(message)) return;
      if (isBehind) violations.add(`server ${id} votes for ${message.from}, whose log is behind its own`);
      if (hearsLeader) violations.add(`server ${id} votes for ${message.from}, and hears a leader`);
    };
  }

  private watchLeader(): void {
    const { raft } = this;
    const tick = raft.tick.bind(raft);
    const suspectLeader = raft.suspectLeader.bind(raft);
    raft.tick = () => {
      this.heardTicks += 1;
      tick();
    };
    raft.suspectLeader = (leader) => {
      if (raft.leader === leader) this.heardTicks = Number.POSITIVE_INFINITY;
      suspectLeader(leader);
    };
  }

  private watchReads(): void {
    const { raft, floors } = this;
    const readIndex = raft.readIndex.bind(raft);
    raft.readIndex = (id, requester) => {
      const isTaken = readIndex(id, requester);
      // A follower's read began when its request was sent, which WireWitness sees.
      if (isTaken) floors.set(id, requester === undefined ? this.consensus.commitIndex : 0);
      return isTaken;
    };
  }

  private watchCommits(): void {
    const { raft } = this;
    const restore = raft.restore.bind(raft);
    const takeReady = raft.takeReady.bind(raft);
    raft.restore = (position: LogPosition, ...others) => {
      this.restoredIndex = position.index;
      restore(position, ...others);
    };
    raft.takeReady = () => {
      const ready = takeReady();
      this.checkCommit(ready);
      this.checkDiscard(ready);
      this.checkReads(ready);
      return ready;
    };
  }

  private checkCommit({ commitIndex }: Ready): void {
    const { raft, id } = this;
    if (raft.role === "leader" && raft["state"].log.lastTerm !== raft.term)
      this.violations.add(`server ${id} leads term ${raft.term} without an entry of it`);
    const isByCount = commitIndex > this.commitIndex && commitIndex !== this.restoredIndex;
    const term = raft["state"].log.termAt(commitIndex);
    // What it knew to be committed when it took office may be older.
    if (isByCount && raft.role === "leader" && this.ledTerm === raft.term && term !== raft.term)
      this.violations.add(`server ${id} leads term ${raft.term}, and commits up to ${commitIndex}/${term}`);
    this.commitIndex = commitIndex;
    this.ledTerm = raft.role === "leader" ? raft.term : 0;
  }

  private checkDiscard({ discardIndex }: Pick<Ready, "discardIndex">): void {
    if (discardIndex === this.discardIndex) return;
    this.discardIndex = discardIndex;
    if (!this.consensus.isEverywhere(discardIndex, this.raft))
      this.violations.add(`server ${this.id} takes entry ${discardIndex} to be on all disks`);
  }

  private checkReads({ confirmedReads, refusedReads }: Ready): void {
    for (const { id, index } of confirmedReads) {
      const floor = this.floors.get(id) ?? 0;
      if (index < floor)
        this.violations.add(
          `server ${this.id} lets a read pass at ${index}, and ${floor} was committed before`,
        );
      this.floors.delete(id);
    }
    for (const id of refusedReads) this.floors.delete(id);
    if (this.raft.role !== "leader" && this.floors.size > 0)
      this.violations.add(`server ${this.id} leads no more, and leaves reads unanswered`);
  }

  private hears(term: Term): void {
    this.heardTerm = term;
    this.heardTicks = 0;
  }

  private reasonsAgainst({ lastIndex, lastTerm, transfer }: VoteRequest): {
    readonly isBehind: boolean;
    readonly hearsLeader: boolean;
  } {
    const { raft } = this;
    const { log, config } = raft["state"];
    const isHeard = this.heardTerm === raft.term && this.heardTicks < config.electionTicks;
    return {
      isBehind: lastTerm < log.lastTerm || (lastTerm === log.lastTerm && lastIndex < log.lastIndex),
      hearsLeader: isHeard && !transfer && raft.role === "follower",
    };
  }

  private hasVoteFor({ from, term }: VoteRequest): boolean {
    const { currentTerm, votedFor } = this.raft["state"];
    return currentTerm === term && votedFor === from;
  }
}
