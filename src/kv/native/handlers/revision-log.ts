import type { Reply } from "../../../oncrpc/late-result.ts";
import {
  KV_LOG_COMPLETE,
  KV_LOG_VALUES,
  KV_WATCH_NO_VALUES,
  type KvEvent,
  type KvLogArgs,
  type KvLogEntry,
  type KvLogRes,
  KvStatus,
} from "../../gen/kv.ts";
import { RESULT_BYTES_MAX } from "../../protocol/arguments.ts";
import type { KvContext, KvHandlers } from "../../protocol/handlers.ts";
import { PAIR_BYTES } from "../../protocol/model/events.ts";
import { bytesOf } from "../../protocol/model/pairs.ts";
import { logEntryBytes, needsStamps, STAMP_BYTES } from "../../protocol/model/stamps.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { Change } from "../../record-format/change-codec.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { pairOf } from "../store/change.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { readerOf } from "./late-reads.ts";
import { type FoundPage, type LogBounds, LogSearch } from "./log-search.ts";
import { INSTALLING_SNAPSHOT, LOST_IN_RESTORE, revisionFor } from "./pairs.ts";
import { stampOf } from "./stamps.ts";
import { compacted, eventOf, replacedBy } from "./watch-events.ts";

type Result = KvLogRes["result"];

const TOO_LONG = "timed out while searching the history; retry, or request a smaller range";

/** Returns the handler that lists revisions, newest first. */
export function logAnswers(parts: HandlerContext): Pick<KvHandlers, "log"> {
  const latest = new LatestSearch();
  return { log: (args, context) => readLog(parts, args, context, latest) };
}

/**
 * The only search that may keep the changes that it finds. A call's cost does not cover keys and values, so the memory
 * for them must not grow with the number of waiting calls.
 */
class LatestSearch {
  private search: LogSearch | undefined;

  replaceBy(search: LogSearch): void {
    this.search?.dropChanges();
    this.search = search;
  }
}

async function readLog(
  parts: HandlerContext,
  args: KvLogArgs,
  context: KvContext,
  latest: LatestSearch,
): Promise<Reply<KvLogRes>> {
  const { machine, searches, late } = parts;
  const reader = readerOf(context);
  const begun = await machine.store.cold.read(reader, () => beginSearch(parts, args));
  if ("result" in begun) return begun;
  const { header, bounds, search } = begun;
  latest.replaceBy(search);
  const isDone = await searches.complete(search, reader);
  const resultOf = (): Result => {
    // Check again, because a compaction or a snapshot may have come during the search.
    const later = obstacleTo(machine, args);
    if (later !== undefined) return later;
    const page = search.page();
    if (!isDone && page.next >= bounds.newest) return refusal(KvStatus.KV_BUSY, TOO_LONG);
    const { entries, next } = entriesOf(parts, args, search, page);
    search.dropChanges();
    const cutOff = next === 0 && knownAfter(machine, args) > bounds.wantedAfter;
    return { status: KvStatus.KV_OK, ok: { entries, next, cutOff } };
  };
  return late.answer(context, () => ({ header, result: resultOf() }));
}

interface BegunSearch extends Pick<KvLogRes, "header"> {
  readonly bounds: Bounds;
  readonly search: LogSearch;
}

/** Returns the search for a call, or the response if the call cannot be served. */
function beginSearch(parts: HandlerContext, args: KvLogArgs): BegunSearch | KvLogRes {
  const { machine, limits } = parts;
  // The header has the revision at which the search starts, because the page leaves out later changes.
  const header = answerHeader(parts);
  const obstacle = obstacleTo(machine, args);
  if (obstacle !== undefined) return { header, result: obstacle };
  const bounds = boundsOf(machine, args);
  return { header, bounds, search: new LogSearch(machine, args, bounds, limits.rangeBytes) };
}

/** Returns the reason why the call cannot be served, or undefined if it can. */
function obstacleTo(machine: StateMachine, args: KvLogArgs): Result | undefined {
  const { oldestRevision, changes } = machine.store;
  if (machine.isInstalling) return refusal(KvStatus.KV_UNAVAILABLE, INSTALLING_SNAPSHOT);
  if (args.revision > machine.revision) return refusal(KvStatus.KV_FUTURE_REVISION);
  if (needsStamps(args) && !machine.recordsStamps) return refusal(KvStatus.KV_NO_STAMPS);
  if ((args.flags & KV_LOG_COMPLETE) === 0) return undefined;
  if (args.after < oldestRevision) return compacted(oldestRevision);
  const isLost = changes.leapOver(args.after) !== undefined;
  return isLost ? refusal(KvStatus.KV_COMPACTED, LOST_IN_RESTORE) : undefined;
}

interface Bounds extends LogBounds {
  /** The caller's choice for `after`, which may be before the known history. */
  readonly wantedAfter: number;
}

function boundsOf(machine: StateMachine, args: KvLogArgs): Bounds {
  const { stamps, revision: latest } = machine;
  const revisionAt = (timeMs: number): number => stamps.revisionAt(timeMs, latest) ?? 0;
  const known = knownAfter(machine, args);
  const wantedAfter = Math.max(args.after, args.sinceMs === null ? 0 : revisionAt(args.sinceMs - 1));
  const asked = Math.min(args.revision || latest, args.untilMs === null ? latest : revisionAt(args.untilMs));
  const newest = asked > known ? revisionFor(machine, asked) : asked;
  return { newest, after: Math.max(known, wantedAfter), wantedAfter };
}

/** Returns the revision after which the history has all that the call needs. */
function knownAfter({ stamps, revision: latest, store }: StateMachine, args: KvLogArgs): number {
  const unstamped = stamps.clock.start?.revision ?? latest;
  return Math.max(store.oldestRevision, needsStamps(args) ? unstamped : 0);
}

/** Reads as many of the revisions as fit into a response, and at least one if there are any. */
function entriesOf(
  { machine, limits }: HandlerContext,
  args: KvLogArgs,
  search: LogSearch,
  { revisions, next }: FoundPage,
): { readonly entries: KvLogEntry[]; readonly next: number } {
  const { store } = machine;
  const allRecords = (): number[] => revisions.flatMap(({ records }) => records.toReversed());
  store.changes.expect(allRecords);
  store.changes.expectPairs(() => replacedBy(store, allRecords(), (record) => search.changeAt(record)));
  const entries: KvLogEntry[] = [];
  let bytes = 0;
  for (const { revision, records } of revisions) {
    const changes = records.toReversed().map((record) => search.changeAt(record));
    const entry = entryOf(machine, args, revision, changes);
    bytes += logEntryBytes(entry);
    if (entries.length > 0 && bytes > limits.rangeBytes) return { entries, next: entry.revision };
    entries.push(entry);
  }
  return { entries, next };
}

function entryOf(
  { store, stamps }: StateMachine,
  args: KvLogArgs,
  revision: number,
  changes: readonly Change[],
): KvLogEntry {
  const events =
    args.flags & KV_LOG_VALUES
      ? eventsWithValues(store, changes)
      : changes.map((change) => eventOf(change, null, KV_WATCH_NO_VALUES));
  return { revision, stamp: stampOf(stamps.groupOf(revision)), events };
}

/** Converts the changes of one revision. It leaves out the previous pairs that would not fit into a response. */
function eventsWithValues(store: MvccStore, changes: readonly Change[]): KvEvent[] {
  let room = changes.reduce(
    (left, change) => left - PAIR_BYTES - bytesOf(pairOf(change)),
    RESULT_BYTES_MAX - STAMP_BYTES,
  );
  return changes.map((change) => {
    const previous = room > 0 ? (store.get(change.key, change.recordRevision - 1) ?? null) : null;
    if (previous !== null) room -= PAIR_BYTES + bytesOf(previous);
    return eventOf(change, room >= 0 ? previous : null, 0);
  });
}
