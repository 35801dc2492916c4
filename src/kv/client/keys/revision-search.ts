/** Finds the revision that a typed time names, for an undo. */
import type { TimePeriod } from "../../../base/time-period.ts";
import { KvError } from "../errors.ts";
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
    if (!(error instanceof KvError && error.code === "COMPACTED")) throw error;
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
