/*
 * Converts between revisions and numbers of changes. The two differ in a restored cluster, whose revisions skip a
 * large range (`record-format/leap.ts`).
 */
import type { ChangeReader } from "./change-reader.ts";

export interface History {
  /** The latest revision. */
  readonly revision: number;
  readonly changes: Pick<ChangeReader, "leapOver">;
}

/** Consecutive revisions, both ends included. */
interface RevisionRun {
  readonly first: number;
  readonly last: number;
}

/** Counts the changes after the revision `after`, which must not be compacted. */
export function countChangesAfter(history: History, after: number): number {
  let count = 0;
  for (const { first, last } of runsAfter(history, after)) count += last - first + 1;
  return count;
}

/** Returns the revision of the `count`-th change after `after`, or the latest revision if there are fewer changes. */
export function advanceByChanges(history: History, after: number, count: number): number {
  let remaining = count;
  for (const { first, last } of runsAfter(history, after)) {
    const revision = first + remaining - 1;
    if (revision <= last) return history.changes.leapOver(revision) ?? revision;
    remaining -= last - first + 1;
  }
  return history.revision;
}

function* runsAfter(history: History, after: number): Generator<RevisionRun> {
  let last = after;
  while (last < history.revision) {
    const first = history.changes.leapOver(last + 1) ?? last + 1;
    last = endOfRun(history, first);
    yield { first, last };
  }
}

/**
 * Finds the last revision before the next gap, by exponential search. The search can miss a gap that is shorter than
 * the run before it, and that gap then counts as changes. It takes half a million changes a second to get such a gap.
 */
function endOfRun({ revision: latest, changes }: History, first: number): number {
  const exists = (revision: number): boolean =>
    revision <= latest && changes.leapOver(revision) === undefined;
  let last = first;
  let step = 1;
  while (exists(last + step)) {
    last += step;
    step *= 2;
  }
  for (; step >= 1; step /= 2) if (exists(last + step)) last += step;
  return last;
}
