import type { EntryRun } from "./entry-run.ts";
import { LostCommitError } from "./invariant.ts";
import type { AppendRequest, AppendResponse } from "./messages.ts";
import type { ServerState } from "./server-state.ts";
import type { LogIndex, Term } from "./types.ts";

/**
 * A follower's side of AppendEntries (§5.3): compare, truncate what differs, append, follow the leader's commit
 * index.
 */
export class AppendHandler {
  private readonly state: ServerState;
  /** The index up to which the log is known to match the log of the leader of `verifiedTerm`. */
  private verifiedIndex: LogIndex = 0;
  private verifiedTerm: Term = 0;
  /** The latest term in which the leader has said that it has discarded entries which this server needs. */
  private strandedIn: Term = 0;

  constructor(state: ServerState) {
    this.state = state;
  }

  /** Whether the current leader has discarded the entries that this server needs next. */
  get needsSnapshot(): boolean {
    return this.strandedIn === this.state.currentTerm && this.state.role === "follower";
  }

  /**
   * Answers a request of the leader of the current term.
   * @throws LostCommitError
   */
  handle(request: AppendRequest): void {
    const { log, durability } = this.state;
    this.requireAgreement(request);
    if (this.verifiedTerm !== request.term) {
      this.verifiedTerm = request.term;
      this.verifiedIndex = this.state.commitIndex;
    }
    const isMissing =
      request.prevIndex > this.state.commitIndex && !log.matches(request.prevIndex, request.prevTerm);
    this.strandedIn = isMissing && request.needsSnapshot ? request.term : 0;
    if (isMissing) {
      const hintIndex = log.lastIndexOfTermAtMost(request.prevIndex - 1, request.prevTerm);
      this.reply(
        request,
        { success: false, matchIndex: 0, hintIndex, hintTerm: log.termAt(hintIndex) ?? 0 },
        0,
      );
      return;
    }
    this.writeMissing(request.entries);
    const lastNew = request.prevIndex + request.entries.length;
    this.verifiedIndex = Math.max(this.verifiedIndex, lastNew);
    this.state.discardIndex = Math.max(
      this.state.discardIndex,
      Math.min(request.discardIndex, durability.durableIndex),
    );
    this.learnCommit(request.term, request.commitIndex);
    // If the leader thinks that a snapshot is needed, report a match up to the commit index. Committed entries match
    // the leader's, so those from an installed snapshot need not be sent again.
    const lastEqual = request.needsSnapshot ? Math.max(lastNew, this.state.commitIndex) : lastNew;
    // A heartbeat is answered at once with the durable index; entries are acknowledged once durable.
    const matchIndex = request.entries.length === 0 ? Math.min(lastEqual, durability.durableIndex) : lastNew;
    const accepted = { success: true, matchIndex, hintIndex: 0, hintTerm: 0 };
    this.reply(request, accepted, durability.afterEntries(matchIndex));
  }

  /**
   * Throws if a request contradicts a committed entry. Committed entries are in the log of each later leader (§5.4.3).
   * If the leader has another entry there, a majority has forgotten what it had on its disks, and this server must not
   * mix its entries with theirs.
   */
  private requireAgreement({ from, prevIndex, prevTerm, entries }: AppendRequest): void {
    const { log, commitIndex } = this.state;
    const check = (index: LogIndex, term: Term): void => {
      // Skip the check for term 0, which means that the leader has discarded the entry and no longer knows its term.
      if (term === 0) return;
      // For an entry discarded here, compare with the start of the log: terms never decrease along a log.
      const nearest = Math.max(index, log.firstIndex - 1);
      const own = log.termAt(nearest)!;
      if (nearest === index ? term === own : term <= own) return;
      throw new LostCommitError(
        `entry ${nearest} of term ${own} is committed, but the leader, server ${from}, has an entry of term ${term} at ${index}`,
      );
    };
    if (prevIndex <= commitIndex) check(prevIndex, prevTerm);
    const last = Math.min(entries.lastIndex, commitIndex);
    for (let index = entries.firstIndex; index <= last; index++) check(index, entries.termAt(index));
  }

  /** Advances the commit index towards the leader's `index`, as far as this log is known to match the leader's. */
  learnCommit(term: Term, index: LogIndex): void {
    if (term !== this.verifiedTerm) return;
    this.state.commitThrough(Math.min(index, this.verifiedIndex));
  }

  /**
   * Appends the entries that the log lacks. The log is truncated only at a conflicting entry (§5.3), so that a delayed
   * request does not remove the entries of a later one.
   */
  private writeMissing(entries: EntryRun): void {
    const { log } = this.state;
    for (let index = entries.firstIndex; index <= entries.lastIndex; index++) {
      if (index <= this.state.commitIndex || log.matches(index, entries.termAt(index))) continue;
      this.state.writeEntries(entries.slice(index));
      return;
    }
  }

  private reply(
    request: AppendRequest,
    verdict: Pick<AppendResponse, "success" | "matchIndex" | "hintIndex" | "hintTerm">,
    after: number,
  ): void {
    this.state.send(
      {
        kind: "appendResponse",
        from: this.state.config.id,
        to: request.from,
        term: this.state.currentTerm,
        replyTo: request.replyTo,
        prevIndex: request.prevIndex,
        round: request.round,
        success: verdict.success,
        matchIndex: verdict.matchIndex,
        hintIndex: verdict.hintIndex,
        hintTerm: verdict.hintTerm,
      },
      Math.max(after, this.state.durability.afterHardState),
    );
  }
}
