import type { EntryRun } from "../../../raft/entry-run.ts";
import type { HardState, LogIndex, LogPosition, Term } from "../../../raft/types.ts";

/** Changes to persist. A batch becomes durable together with, or after, all earlier batches. */
export interface LogBatch {
  /** The batch's number, which increases with each batch. */
  readonly id: number;
  /** The new term, vote and commit index, or null if they are unchanged. */
  readonly hardState: HardState | null;
  /** The log discards all entries and restarts after this position. Default: null, no restart. */
  readonly restart?: LogPosition | null;
  /** The entries to append. They replace all existing entries from the index of the first one on. */
  readonly entries: EntryRun;
}

export function changesTermOrVote(before: HardState, { currentTerm, votedFor }: HardState): boolean {
  return currentTerm !== before.currentTerm || votedFor !== before.votedFor;
}

/**
 * Checks that the term does not decrease, and that a vote does not change within a term (§5.1, §5.2).
 * @throws RangeError
 */
export function requireForward(before: HardState, { currentTerm, votedFor }: HardState): void {
  const isForward =
    currentTerm > before.currentTerm ||
    (currentTerm === before.currentTerm && (before.votedFor === 0 || votedFor === before.votedFor));
  if (isForward) return;
  const was = `term ${before.currentTerm}, vote ${before.votedFor}`;
  throw new RangeError(`the hard state went backwards: term ${currentTerm}, vote ${votedFor} after ${was}`);
}

/**
 * Returns `index`, where a batch begins. Throws a `RangeError` unless it is in the log or right after the last entry.
 */
export function requirePlace(index: LogIndex, firstIndex: LogIndex, lastIndex: LogIndex): LogIndex {
  if (index >= firstIndex && index <= lastIndex + 1) return index;
  throw new RangeError(
    `entry ${index} is not contiguous with the log, which holds ${firstIndex} to ${lastIndex}`,
  );
}

/**
 * Checks that the entries' terms never decrease, and that no entry exceeds `limitBytes`.
 * @throws RangeError
 */
export function requireRun(entries: EntryRun, prevTerm: Term, limitBytes: number): void {
  let before = prevTerm;
  for (let index = entries.firstIndex; index <= entries.lastIndex; index++) {
    const term = entries.termAt(index);
    const size = entries.sizeAt(index);
    if (term < before) throw new RangeError(`entry ${index} of term ${term} follows term ${before}`);
    if (size > limitBytes) throw new RangeError(`entry ${index} has ${size} bytes, over ${limitBytes}`);
    before = term;
  }
}
