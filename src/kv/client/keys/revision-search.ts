/** Finds the revision that a typed time names, for an undo or as the start of a watch. */
import type { TimePeriod } from "../../../base/time-period.ts";
import { hasCode } from "../calls/try-failure.ts";
import type { KvClient } from "../kv-client.ts";
import type { KvLogEntry } from "./revision-log.ts";
import { type KeySelection, type LogReader, newestEntries, oldestEntries } from "./selected-log.ts";

/** Why a period does not name one revision, by error code. Each text is continued with the period. */
export const MISMATCHES = {
  NOT_FOUND: "the history has no change of the selected keys",
  CONFLICT: "more than one revision changed the selected keys",
  COMPACTED: "history has been compacted or has no times, so it may lack changes of the selected keys",
} as const;

export type RevisionMatch =
  | { readonly mismatch: undefined; readonly entry: KvLogEntry }
  | {
      readonly mismatch: keyof typeof MISMATCHES;
      /** The newest revisions in the period, or else the nearest ones around it. Newest first. */
      readonly candidates: readonly KvLogEntry[];
      /** Whether the period has older revisions than the candidates. */
      readonly hasMore: boolean;
    };

/** The most candidates within a period, and on each side of a period that has none. */
const CANDIDATES_WITHIN = 10;
const CANDIDATES_BESIDE = 2;

/**
 * Returns the revision that changed the selected keys in a period, if there provably is exactly one.
 * @throws KvError FUTURE_REVISION if the period has not begun, or NO_STAMPS if no times are recorded
 */
export async function findRevision(
  kv: LogReader & Pick<KvClient, "revisionAt">,
  selection: KeySelection,
  { startMs, endMs }: TimePeriod,
): Promise<RevisionMatch> {
  await kv.revisionAt(startMs).catch((error: unknown) => {
    if (!hasCode(error, "COMPACTED")) throw error;
  });
  const period = { since: startMs, until: endMs };
  const { entries, isCutOff } = await newestEntries(kv, selection, period, CANDIDATES_WITHIN + 1);
  if (entries.length > 1)
    return {
      mismatch: "CONFLICT",
      candidates: entries.slice(0, CANDIDATES_WITHIN),
      hasMore: entries.length > CANDIDATES_WITHIN,
    };
  if (entries.length === 1)
    return isCutOff
      ? { mismatch: "COMPACTED", candidates: entries, hasMore: false }
      : { mismatch: undefined, entry: entries[0]! };
  const later = await oldestEntries(kv, selection, { since: endMs + 1 }, CANDIDATES_BESIDE);
  const earlier = await newestEntries(kv, selection, { until: endMs }, CANDIDATES_BESIDE);
  const candidates = [...later, ...earlier.entries];
  return { mismatch: isCutOff ? "COMPACTED" : "NOT_FOUND", candidates, hasMore: false };
}

export interface FirstRevisionOptions {
  /** Accept the history's oldest millisecond, although some of its changes may have been compacted. Default: false. */
  readonly acceptsOldestTime?: boolean;
}

/**
 * Returns the first revision at or after a time. That revision may not exist yet.
 * @throws KvError as `revisionAt` does
 */
export async function firstRevisionSince(
  kv: Pick<KvClient, "revisionAt" | "log">,
  timeMs: number,
  { acceptsOldestTime = false }: FirstRevisionOptions = {},
): Promise<number> {
  try {
    return (await kv.revisionAt(Math.max(0, timeMs - 1))) + 1;
  } catch (error) {
    if (!acceptsOldestTime || !hasCode(error, "COMPACTED")) throw error;
  }
  const current = await kv.revisionAt(timeMs);
  let first = current + 1;
  for await (const { entries } of kv.log({ revision: current, since: timeMs, withLocks: true }))
    first = entries.at(-1)?.revision ?? first;
  return first;
}
