/** Finds the revision that a typed time names, for an undo. */
import type { TimePeriod } from "../../../base/time-period.ts";
import { KvError } from "../errors.ts";
import type { KvClient } from "../kv-client.ts";
import type { KvLogEntry, KvLogOptions } from "./revision-log.ts";
import type { KvSpanOptions } from "./transaction.ts";

type LogReader = Pick<KvClient, "log" | "revisionAt">;

/** The keys whose changes count. Changes of lock keys never do. */
export interface KeySelection {
  readonly spans: readonly KvSpanOptions[];
  /** If given, only the keys of the spans that pass this test are selected. */
  readonly has?: ((key: Buffer) => boolean) | undefined;
}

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
    };

/** The most candidates within a period, and on each side of a period that has none. */
const CANDIDATES_WITHIN = 10;
const CANDIDATES_BESIDE = 2;
const FIRST_WINDOW_MS = 1_000;

/**
 * Returns the revision that changed the selected keys in a period, if there provably is exactly one.
 * @throws KvError FUTURE_REVISION if the period has not begun, or NO_STAMPS if no times are recorded
 */
export async function findRevision(
  kv: LogReader,
  selection: KeySelection,
  { startMs, endMs }: TimePeriod,
): Promise<RevisionMatch> {
  await kv.revisionAt(startMs).catch((error: unknown) => {
    if (!(error instanceof KvError && error.code === "COMPACTED")) throw error;
  });
  const { entries, isCutOff } = await newest(
    kv,
    selection,
    { since: startMs, until: endMs },
    CANDIDATES_WITHIN,
  );
  if (entries.length > 1) return { mismatch: "CONFLICT", candidates: entries };
  if (entries.length === 1)
    return isCutOff
      ? { mismatch: "COMPACTED", candidates: entries }
      : { mismatch: undefined, entry: entries[0]! };
  const later = await firstAfter(kv, selection, endMs);
  const earlier = await newest(kv, selection, { until: endMs }, CANDIDATES_BESIDE);
  return { mismatch: isCutOff ? "COMPACTED" : "NOT_FOUND", candidates: [...later, ...earlier.entries] };
}

/** Returns the oldest revisions in a period, newest first. It reads the whole period, because the log only goes backwards. */
export async function oldestIn(
  kv: LogReader,
  selection: KeySelection,
  { startMs, endMs }: Pick<TimePeriod, "startMs" | "endMs">,
  count: number,
): Promise<KvLogEntry[]> {
  let oldest: KvLogEntry[] = [];
  for (const span of selection.spans)
    for await (const { entries } of kv.log({ ...span, since: startMs, until: endMs }))
      oldest = merged(oldest, selected(selection, entries)).slice(-count);
  return oldest;
}

/** Returns the first revisions after a time. It searches windows that double in length, to avoid reading all later history. */
async function firstAfter(kv: LogReader, selection: KeySelection, timeMs: number): Promise<KvLogEntry[]> {
  const [last] = (await newest(kv, selection, { since: timeMs + 1 }, 1)).entries;
  const lastMs = last?.time?.getTime() ?? timeMs;
  for (let startMs = timeMs + 1, lengthMs = FIRST_WINDOW_MS; startMs <= lastMs; lengthMs *= 2) {
    const endMs = startMs + lengthMs - 1;
    const entries = await oldestIn(kv, selection, { startMs, endMs }, CANDIDATES_BESIDE);
    if (entries.length > 0) return entries;
    startMs = endMs + 1;
  }
  return [];
}

/** Returns the newest revisions between two times, and whether the history ended before there were enough. */
async function newest(
  kv: LogReader,
  selection: KeySelection,
  times: Pick<KvLogOptions, "since" | "until">,
  count: number,
): Promise<{ entries: KvLogEntry[]; isCutOff: boolean }> {
  const limit = selection.has === undefined ? count : undefined;
  let entries: KvLogEntry[] = [];
  let isCutOff = false;
  for (const span of selection.spans) {
    const found: KvLogEntry[] = [];
    for await (const page of kv.log({ ...span, ...times, limit })) {
      found.push(...selected(selection, page.entries));
      isCutOff ||= page.isCutOff;
      if (found.length >= count) break;
    }
    entries = merged(entries, found).slice(0, count);
  }
  return { entries, isCutOff };
}

function selected({ has }: KeySelection, entries: readonly KvLogEntry[]): readonly KvLogEntry[] {
  return has === undefined ? entries : entries.filter(({ changes }) => changes.some(({ key }) => has(key)));
}

/** Merges two lists, newest first. A transaction that changed several spans appears once. */
function merged(some: readonly KvLogEntry[], others: readonly KvLogEntry[]): KvLogEntry[] {
  const byRevision = new Map([...some, ...others].map((entry) => [entry.revision, entry]));
  return [...byRevision.values()].sort((a, b) => b.revision - a.revision);
}
