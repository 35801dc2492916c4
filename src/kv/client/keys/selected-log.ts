/** Finds the newest or the oldest revisions that changed a selection of keys. */
import { KV_EVENTS_MAX, KV_LOG, KV_MAY_READ, KV_SPANS_MAX, type KvRight } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { Allowance, isBefore } from "../../protocol/model/allowance.ts";
import type { KvClient } from "../kv-client.ts";
import { type KvLogEntry, type KvLogOptions, listLog } from "./revision-log.ts";

export type LogReader = Pick<KvClient, "delivery">;

/** The keys whose changes count. Changes of lock keys, and of keys that the caller may not read, never do. */
export interface KeySelection {
  /** Key ranges that do not overlap. */
  readonly spans: readonly KeySpan[];
  /** Returns undefined for a selected key, and otherwise a range of excluded keys that contains it. */
  readonly excludedAround?: ((key: Buffer) => KeySpan | undefined) | undefined;
}

export type LogBounds = Pick<KvLogOptions, "since" | "until" | "after" | "revision">;

export interface FoundEntries {
  /** Newest first. Each entry has only the changes of selected keys. */
  readonly entries: readonly KvLogEntry[];
  /** Whether the history ended before there were enough entries. */
  readonly isCutOff: boolean;
}

/** After a page with excluded keys, the next page is this many times longer. */
const PAGE_GROWTH = 8;
const ALL_KEYS: KeySpan = { start: new Uint8Array(0), end: new Uint8Array(0) };

/**
 * Returns the newest revisions within the bounds. Excluded keys can be anywhere, so their ranges are only known once a
 * page contains them. They are then cut out of the spans that the server searches.
 */
export async function newestEntries(
  kv: LogReader,
  selection: KeySelection,
  bounds: LogBounds,
  count: number,
): Promise<FoundEntries> {
  const entries: KvLogEntry[] = [];
  let spans = selection.spans.filter((span) => isBefore(span.start, span));
  let { revision } = bounds;
  let limit = count;
  while (spans.length > 0 && spans.length <= KV_SPANS_MAX) {
    const pages = listLog(() => kv.delivery(KV_LOG, {}), { ...bounds, revision, limit }, spans);
    const page = (await pages.next()).value!;
    const { selected, excluded } = separate(page.entries, selection);
    entries.push(...selected);
    if (entries.length >= count || page.next === undefined)
      return { entries: entries.slice(0, count), isCutOff: page.isCutOff };
    revision = page.next;
    if (excluded.length === 0) continue;
    spans = without(spans, repeated(excluded));
    limit = Math.min(limit * PAGE_GROWTH, KV_EVENTS_MAX);
  }
  const older = await newestInGroups(
    kv,
    { ...selection, spans },
    { ...bounds, revision },
    count - entries.length,
  );
  return { entries: [...entries, ...older.entries], isCutOff: older.isCutOff };
}

/** Like `newestEntries`, for any number of spans. It searches as many at a time as fit into a call. */
async function newestInGroups(
  kv: LogReader,
  selection: KeySelection,
  bounds: LogBounds,
  count: number,
): Promise<FoundEntries> {
  const byRevision = new Map<number, KvLogEntry>();
  let isCutOff = false;
  for (let at = 0; at < selection.spans.length; at += KV_SPANS_MAX) {
    const spans = selection.spans.slice(at, at + KV_SPANS_MAX);
    const found = await newestEntries(kv, { ...selection, spans }, bounds, count);
    isCutOff ||= found.isCutOff;
    for (const entry of found.entries) {
      // A transaction can change keys of several groups.
      const known = byRevision.get(entry.revision)?.changes ?? [];
      byRevision.set(entry.revision, { ...entry, changes: [...known, ...entry.changes] });
    }
  }
  const entries = [...byRevision.values()].sort((a, b) => b.revision - a.revision);
  return { entries: entries.slice(0, count), isCutOff };
}

/** Returns the oldest revisions between two times, newest first. The log only goes backwards, so it bisects the revisions. */
export async function oldestEntries(
  kv: LogReader,
  selection: KeySelection,
  times: Pick<LogBounds, "since" | "until">,
  count: number,
): Promise<readonly KvLogEntry[]> {
  const { entries: newest } = await newestEntries(kv, selection, times, count + 1);
  if (newest.length <= count) return newest;
  // `oldest` has all entries up to the revision `after`, and the missing ones are not newer than `last`.
  let oldest: readonly KvLogEntry[] = [];
  let after = 0;
  let last = newest[1]!.revision;
  while (oldest.length < count && after < last) {
    const missing = count - oldest.length;
    const revision = after + Math.ceil((last - after) / 2);
    const { entries } = await newestEntries(kv, selection, { ...times, after, revision }, missing + 1);
    if (entries.length > missing) {
      last = entries[1]!.revision;
    } else {
      oldest = [...entries, ...oldest];
      after = revision;
    }
  }
  return oldest;
}

/** Returns the entries without their excluded changes, and the excluded range of each such change. */
function separate(
  entries: readonly KvLogEntry[],
  { excludedAround }: KeySelection,
): { selected: KvLogEntry[]; excluded: KeySpan[] } {
  const selected: KvLogEntry[] = [];
  const excluded: KeySpan[] = [];
  for (const entry of entries) {
    const changes = [];
    for (const change of entry.changes) {
      const span = excludedAround?.(change.key);
      if (span === undefined) changes.push(change);
      else excluded.push(span);
    }
    if (changes.length > 0) selected.push({ ...entry, changes });
  }
  return { selected, excluded };
}

/** Returns the ranges that occur more than once. For a range with few changes, a further span costs more than it saves. */
function repeated(spans: readonly KeySpan[]): KeySpan[] {
  const sorted = spans.toSorted((a, b) => Buffer.compare(a.start, b.start));
  return sorted.filter(({ start }, at) => at > 0 && Buffer.compare(start, sorted[at - 1]!.start) === 0);
}

/** Returns the parts of the spans that are outside the cuts. None of them is empty. */
function without(spans: readonly KeySpan[], cuts: readonly KeySpan[]): KeySpan[] {
  const rights = (list: readonly KeySpan[], denied: boolean): KvRight[] =>
    list.map((span) => ({ ...span, who: "", denied, may: KV_MAY_READ }));
  return new Allowance([...rights(spans, false), ...rights(cuts, true)]).readableParts(ALL_KEYS);
}
