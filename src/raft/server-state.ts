import type { RaftConfig } from "./config.ts";
import { type ConfigurationEntry, ConfigurationLog } from "./configuration.ts";
import { Durability } from "./durability.ts";
import type { EntryRun } from "./entry-run.ts";
import { invariant, RaftInvariantError } from "./invariant.ts";
import type { LogPositions } from "./log-positions.ts";
import type { OutgoingMessage } from "./messages.ts";
import { SeededRandom } from "./random.ts";
import type { HeldMessage, Role } from "./ready.ts";
import {
  EntryKind,
  type HardState,
  type LogIndex,
  type LogPosition,
  type ServerId,
  type Term,
} from "./types.ts";

/**
 * The state of figure 2 of the Raft paper that all parts of the algorithm share: term, vote, role, log and
 * commit index, with the messages and changes to persist that collect until the next `takeReady`.
 */
export class ServerState {
  readonly config: RaftConfig;
  readonly random: SeededRandom;
  readonly log: LogPositions;
  readonly configurations: ConfigurationLog;
  readonly durability: Durability;
  currentTerm: Term;
  votedFor: ServerId;
  role: Role = "follower";
  /** The leader's id, or 0 if it is not known. */
  leader: ServerId = 0;
  commitIndex: LogIndex;
  /** The highest index up to which all members are known to have the log on disk. */
  discardIndex: LogIndex = 0;
  /**
   * Ticks since the last sign of a leader (follower), since the election began (candidate) or since the last
   * quorum check (leader).
   */
  electionElapsed = 0;
  /** A follower or candidate stands for election after this many ticks; drawn again each time. */
  electionTimeout = 0;
  /** The ticks that `electionElapsed` has left out because a sync was awaited. See `SYNC_WAIT_TIMEOUTS`. */
  syncWaitTicks = 0;
  /** The round-trip time to the most distant voter. Timeouts that wait for a response grow with it. */
  roundTripTicks = 0;
  private outbox: HeldMessage[] = [];

  constructor(
    config: RaftConfig,
    hardState: HardState,
    log: LogPositions,
    configurations: readonly ConfigurationEntry[],
  ) {
    this.config = config;
    this.random = new SeededRandom(config.seed);
    this.log = log;
    this.configurations = new ConfigurationLog(config.readConfiguration, configurations);
    this.durability = new Durability(log.lastIndex);
    this.currentTerm = hardState.currentTerm;
    this.votedFor = hardState.votedFor;
    this.commitIndex = Math.max(Math.min(hardState.commitIndex, log.lastIndex), log.firstIndex - 1);
    this.restartElectionTimer();
  }

  get hardState(): HardState {
    return { currentTerm: this.currentTerm, votedFor: this.votedFor, commitIndex: this.commitIndex };
  }

  /** The voters of the latest configuration in the log. */
  get voters(): readonly ServerId[] {
    return this.configurations.current.voters;
  }

  /** The other members of the latest configuration in the log. */
  get peers(): ServerId[] {
    const { voters, learners } = this.configurations.current;
    return [...voters, ...learners].filter((server) => server !== this.config.id);
  }

  /**
   * Whether this server may become a candidate. A server being removed may still be needed until its removal is
   * committed: it may be the only one whose log is long enough to be elected (dissertation §4.2.2).
   */
  get mayStandForElection(): boolean {
    const { id } = this.config;
    return this.voters.includes(id) || this.configurations.committed(this.commitIndex).voters.includes(id);
  }

  /** Queues a message that may leave once batch `after` is on disk. */
  send(message: OutgoingMessage, after: number): void {
    this.outbox.push({ after, message });
  }

  takeOutbox(): readonly HeldMessage[] {
    const messages = this.outbox;
    if (messages.length > 0) this.outbox = [];
    return messages;
  }

  /** Enters a term, with or without a vote in it. Both change together (§5.1). */
  enterTerm(term: Term, votedFor: ServerId): void {
    invariant(term >= this.currentTerm, `term ${term} is before ${this.currentTerm}`);
    invariant(
      term > this.currentTerm || this.votedFor === 0 || this.votedFor === votedFor,
      `a second vote in term ${term}`,
    );
    if (term === this.currentTerm && votedFor === this.votedFor) return;
    this.currentTerm = term;
    this.votedFor = votedFor;
    this.durability.changedHardState();
  }

  /** Becomes a follower in `term`, keeping any vote cast in that term. `leader` is 0 if it is not known. */
  becomeFollower(term: Term, leader: ServerId): void {
    if (term > this.currentTerm) this.enterTerm(term, 0);
    this.role = "follower";
    this.leader = leader;
    this.restartElectionTimer();
  }

  /**
   * Restarts the election timer with a new random timeout, so that a split vote is not repeated (§5.2). The timeout is
   * one to two times `part * electionTicks`, plus two to three round trips.
   */
  restartElectionTimer(part: number = 1): void {
    const ticks = Math.max(2, Math.ceil(this.config.electionTicks * part));
    this.electionElapsed = 0;
    this.syncWaitTicks = 0;
    this.electionTimeout = ticks + this.random.below(ticks + this.roundTripTicks) + 2 * this.roundTripTicks;
  }

  /** How long a leader waits for responses. TCP needs about two round trips to repair a lost packet. */
  get responseTicks(): number {
    return this.config.electionTicks + 2 * this.roundTripTicks;
  }

  /** Whether a leader has been in contact within the minimum election timeout. Votes are refused meanwhile. */
  get hasLiveLeader(): boolean {
    // A leader always counts itself as live. Its timer runs until the next quorum check, which can exceed
    // `electionTicks` on a slow network.
    if (this.role === "leader") return true;
    return this.leader !== 0 && this.electionElapsed < this.config.electionTicks;
  }

  /** Appends entries, replacing any at or after the first one's index. */
  writeEntries(entries: EntryRun): void {
    if (entries.length === 0) return;
    const { firstIndex, lastIndex } = entries;
    if (firstIndex <= this.log.lastIndex) {
      invariant(firstIndex > this.commitIndex, `entry ${firstIndex} is committed and would be replaced`);
      this.log.truncateFrom(firstIndex);
      this.configurations.truncateFrom(firstIndex);
    }
    if (firstIndex !== this.log.lastIndex + 1)
      throw new RaftInvariantError(`entry ${firstIndex} does not follow ${this.log.lastIndex}`);
    this.log.appendAll(entries);
    for (let index = firstIndex; index <= lastIndex; index++) {
      if (entries.kindAt(index) !== EntryKind.CONFIGURATION) continue;
      // Copy the configuration's data, because a view would keep the whole batch of entries in memory.
      this.configurations.append({ index, data: entries.dataAt(index).slice() }, this.commitIndex);
    }
    this.durability.changedEntries(entries);
  }

  /**
   * Commits up to the `position` of an installed snapshot. If the log has that entry, it matches the sender's up to
   * there and is kept. Otherwise it is discarded, because it ends earlier or has entries that will never commit.
   * @param configuration  the configuration in force at `position`
   */
  restore(position: LogPosition, configuration: ConfigurationEntry): void {
    invariant(position.index > this.commitIndex, `entry ${position.index} is committed here already`);
    if (!this.log.matches(position.index, position.term)) {
      this.log.restart(position.index, position.term);
      this.configurations.restart(configuration);
      this.durability.restarted(position);
    }
    this.commitThrough(position.index);
  }

  commitThrough(index: LogIndex): void {
    invariant(
      index <= this.log.lastIndex,
      `commit index ${index} is past the end of the log, ${this.log.lastIndex}`,
    );
    if (index > this.commitIndex) this.commitIndex = index;
  }
}
