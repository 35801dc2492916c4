/**
 * The part of the Raft core that runs only on the leader.
 *
 * Tested in `test/raft/commitment.test.ts`, `test/raft/leader-transfer.test.ts` and `test/raft/transcripts.test.ts`.
 */

import { areAdjacent } from "./configuration.ts";
import { EntryEncoder } from "./entry-run.ts";
import { invariant } from "./invariant.ts";
import type { AppendResponse } from "./messages.ts";
import { Progress } from "./progress.ts";
import { majorityOf, reachedByMajority } from "./quorum.ts";
import { ReadIndexQueue } from "./read-index.ts";
import type { ConfigurationResult } from "./ready.ts";
import type { ServerState } from "./server-state.ts";
import { EntryKind, type LogIndex, type ServerId } from "./types.ts";

const NO_DATA = new Uint8Array(0);

/** The leader's role during one term: appends, replicates and commits entries, and confirms reads (§5.3, §5.4, §8). */
export class Leadership {
  private readonly state: ServerState;
  private readonly progress = new Map<ServerId, Progress>();
  private readonly encoder = new EntryEncoder();
  readonly reads: ReadIndexQueue;
  /** Index of the first entry of this term. */
  private readonly termStart: LogIndex;
  /** The data size of this term's uncommitted entries. */
  private uncommittedBytes = 0;
  /** The commit index at the last quorum check. It becomes `overdueCommitIndex` at the next check. */
  private checkedCommitIndex: LogIndex = 0;
  /** The commit index two quorum checks ago. If the leader has not yet persisted it, its disk counts as stuck. */
  private overdueCommitIndex: LogIndex = 0;
  private heartbeatElapsed = 0;
  private heartbeatDue = false;

  /** Becomes the leader, and appends an empty entry in order to learn the commit index (§8). */
  constructor(state: ServerState) {
    this.state = state;
    state.role = "leader";
    state.leader = state.config.id;
    state.electionElapsed = 0;
    this.followConfiguration(state.log.lastIndex + 1);
    this.reads = new ReadIndexQueue(state, (id) => this.progress.get(id)!.ackedRound);
    this.termStart = this.append(EntryKind.NOOP, [NO_DATA]);
  }

  /** Whether the uncommitted entries are below their size limit, so that more can be proposed. */
  get hasRoom(): boolean {
    return this.uncommittedBytes < this.state.config.uncommittedBytesLimit;
  }

  get matchIndexes(): Map<ServerId, LogIndex> {
    const matches = new Map<ServerId, LogIndex>([[this.state.config.id, this.state.durability.durableIndex]]);
    for (const [id, progress] of this.progress) matches.set(id, progress.matchIndex);
    return matches;
  }

  progressOf(id: ServerId): Progress | undefined {
    return this.progress.get(id);
  }

  /**
   * Whether the leader itself is a voter, so that its own disk counts. A leader that is being removed leads
   * until its removal is committed (dissertation §4.2.2).
   */
  private get votes(): boolean {
    return this.state.voters.includes(this.state.config.id);
  }

  /** Adds entries of the current term to the log. Returns the index of the first. */
  append(kind: EntryKind, payloads: readonly Uint8Array[]): LogIndex {
    const { state } = this;
    const firstIndex = state.log.lastIndex + 1;
    const entries = this.encoder.encode(firstIndex, state.currentTerm, kind, payloads);
    this.uncommittedBytes += entries.dataBytes;
    state.writeEntries(entries);
    if (kind === EntryKind.CONFIGURATION) {
      this.followConfiguration(firstIndex);
      // Check the pending reads again. With fewer voters, the heartbeat responses so far may be a majority, and no more
      // may come.
      this.reads.collectConfirmed();
    }
    return firstIndex;
  }

  /**
   * Appends a membership change. One change at a time, and none before this leader has committed an entry of its own
   * term: otherwise a change of an earlier leader, which this leader does not know, could still be committed (checklist
   * 21).
   */
  changeConfiguration(data: Uint8Array): ConfigurationResult {
    const { log, commitIndex, configurations, config, currentTerm } = this.state;
    const next = config.readConfiguration(data);
    if (next.voters.length === 0) return { outcome: "refused", reason: "noVoter" };
    if (log.termAt(commitIndex) !== currentTerm) return { outcome: "refused", reason: "tooEarly" };
    if (configurations.current.index > commitIndex) return { outcome: "refused", reason: "pending" };
    if (!areAdjacent(configurations.current, next)) return { outcome: "refused", reason: "notOneVoter" };
    const firstIndex = this.append(EntryKind.CONFIGURATION, [data]);
    return { outcome: "accepted", firstIndex, term: currentTerm };
  }

  /** Whether this leader's removal from the voters is committed, so that another server has to lead. */
  get isDismissed(): boolean {
    const { configurations, commitIndex, config } = this.state;
    return !this.votes && !configurations.committed(commitIndex).voters.includes(config.id);
  }

  /** Sends the commit index to all followers at the next `flush`. */
  announceCommit(): void {
    this.heartbeatDue = true;
  }

  /** See `Raft.quietTicks`. */
  get quietTicks(): number {
    const { config, electionElapsed, commitIndex, log, durability } = this.state;
    if (this.reads.isRoundPartial) return 0;
    for (const progress of this.progress.values()) {
      if (progress.isIdle && progress.sentCommitIndex < commitIndex) return 0;
      if (progress.nextIndex <= log.lastIndex && progress.isGathering(durability.durableIndex)) return 0;
    }
    const left = Math.min(
      config.heartbeatTicks - this.heartbeatElapsed,
      this.state.responseTicks - electionElapsed,
    );
    return Math.max(0, left - 1);
  }

  /**
   * One tick. Returns false if the leader must step down: for an election time-out no majority answered, or
   * its own disk stalled.
   */
  tick(): boolean {
    const { state } = this;
    this.heartbeatElapsed += 1;
    state.electionElapsed += 1;
    for (const progress of this.progress.values()) progress.tick();
    if (state.electionElapsed >= state.responseTicks) {
      state.electionElapsed = 0;
      if (!this.checkQuorum() || !this.checkDisk()) return false;
    }
    if (this.heartbeatElapsed >= state.config.heartbeatTicks || this.reads.isRoundPartial)
      this.heartbeatDue = true;
    else this.shareCommitIndex();
    this.reads.tick();
    return true;
  }

  handleResponse(response: AppendResponse): void {
    const progress = this.progress.get(response.from);
    if (progress === undefined) return;
    progress.heardFrom();
    progress.ackedRound = Math.max(progress.ackedRound, response.round);
    this.reads.collectConfirmed();
    if (response.success) this.accepted(progress, response);
    else this.refused(progress, response);
  }

  /** Handles a failed request to `peer`, assuming that the other messages in flight may be lost too. */
  unreachable(peer: ServerId): void {
    this.progress.get(peer)?.lost();
  }

  /** Commits the entries that a majority has on disk, if the last of them is of this term (§5.4.2). */
  advanceCommit(): void {
    const { state } = this;
    const { durableIndex } = state.durability;
    const matches = this.votes ? [durableIndex] : [];
    let onAllDisks = durableIndex;
    for (const { matchIndex, votes } of this.progress.values()) {
      if (votes) matches.push(matchIndex);
      if (matchIndex < onAllDisks) onAllDisks = matchIndex;
    }
    if (onAllDisks > state.discardIndex) state.discardIndex = onAllDisks;
    const index = reachedByMajority(matches);
    if (index <= state.commitIndex || state.log.termAt(index) !== state.currentTerm) return;
    this.uncommittedBytes -= state.log.bytesBetween(Math.max(state.commitIndex + 1, this.termStart), index);
    state.commitThrough(index);
  }

  /** Queues the heartbeats and entries that are due. Everything since the last call is batched into few messages. */
  flush(): void {
    const hasNewRound = this.reads.beginRound();
    const { recipients } = this.reads;
    if (hasNewRound && recipients !== undefined && !this.heartbeatDue) {
      for (const [to, progress] of this.progress)
        if (recipients.includes(to)) this.sendHeartbeat(to, progress);
    } else if (hasNewRound || this.heartbeatDue) {
      this.heartbeatDue = false;
      this.heartbeatElapsed = 0;
      for (const [to, progress] of this.progress) this.sendHeartbeat(to, progress);
    }
    for (const [to, progress] of this.progress) this.sendEntries(to, progress);
  }

  /**
   * Applies a membership change: starts replicating to new members, and stops for removed ones.
   * @param nextIndex  an entry about to be sent; the search for where the logs diverge starts there
   */
  private followConfiguration(nextIndex: LogIndex): void {
    const { state, progress } = this;
    const { peers, voters } = state;
    for (const id of progress.keys()) if (!peers.includes(id)) progress.delete(id);
    for (const id of peers) {
      const votes = voters.includes(id);
      const known = progress.get(id);
      if (known === undefined) progress.set(id, new Progress(nextIndex, votes, state.config));
      else known.votes = votes;
    }
  }

  private accepted(progress: Progress, response: AppendResponse): void {
    invariant(
      response.matchIndex <= this.state.log.lastIndex,
      `server ${response.from} acknowledged entries beyond the end of the leader's log`,
    );
    const isNews = progress.acknowledged(response.matchIndex);
    if (progress.state === "stranded" && isNews) progress.becomeProbe(progress.matchIndex + 1);
    // Stop probing and start replicating once the follower confirms that its log matches up to `nextIndex - 1`.
    else if (progress.state === "probe" && response.prevIndex + 1 >= progress.nextIndex)
      progress.becomeReplicate();
    else if (progress.state === "probe" && isNews) progress.becomeReplicate();
    if (isNews) this.advanceCommit();
  }

  /**
   * The follower rejected a message. In `replicate`, messages were reordered or an earlier one was lost. Even
   * if the earlier one has since been accepted, the rejected entries are still missing.
   */
  private refused(progress: Progress, response: AppendResponse): void {
    const wasCompared = response.hintIndex < response.prevIndex;
    const isStale = progress.state === "probe" && response.prevIndex !== progress.nextIndex - 1;
    if (!wasCompared || isStale || progress.state === "stranded") return;
    const next = this.state.log.lastIndexOfTermAtMost(response.hintIndex, response.hintTerm) + 1;
    // Conclude that the follower lost data if it rejects an entry that it once acknowledged. Do so only while probing,
    // because during replication the rejection may just be a reordered response.
    const hasForgotten = progress.state === "probe" && response.prevIndex <= progress.matchIndex;
    if (hasForgotten) progress.forgets(Math.min(next, response.prevIndex) - 1);
    progress.becomeProbe(Math.min(next, response.prevIndex));
  }

  private checkQuorum(): boolean {
    let active = this.votes ? 1 : 0;
    for (const progress of this.progress.values()) {
      const isActive = progress.checkActivity();
      if (progress.votes && isActive) active += 1;
    }
    return active >= majorityOf(this.state.voters.length);
  }

  /**
   * A leader can commit without its own disk, so with a hung disk it would keep buffering entries in memory.
   * It steps down if it still has not written what others have had on disk for two election timeouts. This is a
   * last resort, which leaves the owner time to transfer the leadership first.
   */
  private checkDisk(): boolean {
    const isStuck = this.state.durability.durableIndex < this.overdueCommitIndex;
    this.overdueCommitIndex = this.checkedCommitIndex;
    this.checkedCommitIndex = this.state.commitIndex;
    return !isStuck;
  }

  /** Sends a heartbeat with the new commit index to idle followers. The others receive it with their next entries. */
  private shareCommitIndex(): void {
    for (const [to, progress] of this.progress) {
      if (progress.isIdle && progress.sentCommitIndex < this.state.commitIndex)
        this.sendHeartbeat(to, progress);
    }
  }

  /**
   * Sends a heartbeat to one follower. A heartbeat checks the log at `matchIndex`, which cannot fail, or not at all if
   * that entry is discarded; finding where logs diverge is left to probes. For a stranded follower it checks the start
   * of this log: on a match replication can resume, and otherwise the follower learns that it needs a snapshot.
   */
  private sendHeartbeat(to: ServerId, progress: Progress): void {
    const beforeFirst = this.state.log.firstIndex - 1;
    if (progress.state === "stranded") {
      this.sendAppend(to, progress, beforeFirst, beforeFirst);
    } else {
      const index = progress.matchIndex >= beforeFirst ? progress.matchIndex : 0;
      this.sendAppend(to, progress, index, index);
    }
  }

  private sendEntries(to: ServerId, progress: Progress): void {
    const { log, config } = this.state;
    const sendableIndex = this.lastSendableIndex(progress);
    if (progress.nextIndex > sendableIndex || this.shouldBatch(progress)) return;
    while (progress.maySend && progress.nextIndex <= sendableIndex) {
      if (progress.nextIndex < log.firstIndex) {
        progress.becomeStranded();
        return;
      }
      const { nextIndex } = progress;
      const lastFitting = log.lastIndexWithin(
        nextIndex,
        config.messageBytesLimit,
        config.messageEntriesLimit,
      );
      const lastIndex = Math.min(lastFitting, sendableIndex);
      this.sendAppend(to, progress, nextIndex - 1, lastIndex);
      progress.sent(lastIndex, log.bytesBetween(nextIndex, lastIndex));
    }
  }

  /**
   * Returns the last log index that may be sent to a follower. A learner receives only committed entries, so its log is
   * never ahead of a majority of the voters.
   *
   * A candidate whose log holds an uncommitted promotion may need the learner's vote. A learner with a newer log would
   * refuse that vote, and since a learner cannot stand for election itself, no leader would be elected.
   */
  private lastSendableIndex(progress: Progress): LogIndex {
    return progress.votes ? this.state.log.lastIndex : this.state.commitIndex;
  }

  /**
   * Whether to hold the next message for more entries, since the follower cannot write it yet. A full message
   * is never held.
   */
  private shouldBatch(progress: Progress): boolean {
    const { log, config, durability } = this.state;
    if (!progress.isGathering(durability.durableIndex)) return false;
    const { messageBytesLimit, messageEntriesLimit } = config;
    return log.lastIndexWithin(progress.nextIndex, messageBytesLimit, messageEntriesLimit) === log.lastIndex;
  }

  private sendAppend(to: ServerId, progress: Progress, prevIndex: LogIndex, lastIndex: LogIndex): void {
    const { state } = this;
    progress.sentCommitIndex = state.commitIndex;
    // Send without waiting for the disk. The term has been durable since the election, and a leader may replicate
    // entries while it writes them (dissertation §10.2.1).
    state.send(
      {
        kind: "appendRequest",
        from: state.config.id,
        to,
        term: state.currentTerm,
        replyTo: 0,
        prevIndex,
        prevTerm: state.log.termAt(prevIndex) ?? 0,
        lastIndex,
        commitIndex: state.commitIndex,
        discardIndex: state.discardIndex,
        round: this.reads.round,
        needsSnapshot: progress.state === "stranded",
      },
      0,
    );
  }
}
