import { EncodedResult } from "../../../oncrpc/late-result.ts";
import { LARGE_REPLY_BYTES } from "../../../oncrpc/policy.ts";
import { encodeXdr } from "../../../xdr/index.ts";
import {
  KV_WATCH_NO_LOCKS,
  KV_WATCH_PREVIOUS,
  KvStatus,
  type KvWatchArgs,
  type KvWatchRes,
  kvWatchArgsCodec,
  kvWatchResCodec,
} from "../../gen/kv.ts";
import { StoreRecordKind } from "../../gen/store.ts";
import { shortenedAtRandom } from "../../platform/jitter.ts";
import type { Clock } from "../../platform/ports.ts";
import type { KvContext, KvHandlers } from "../../protocol/handlers.ts";
import { keyOrSpan } from "../../protocol/key-prefix.ts";
import { isWanted } from "../../protocol/model/events.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { spanMatcher } from "../../protocol/model/span-index.ts";
import { PROCEDURES } from "../../protocol/procedures.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { Change } from "../../record-format/change-codec.ts";
import { isLeap } from "../../record-format/leap.ts";
import type { Found, Interest, Waited } from "../node/change-waiters.ts";
import { COLD_BATCH_RECORDS, COLD_SMALL_READ_BYTES, WAIT_JITTER } from "../policy.ts";
import { changesLockEntry } from "../state/lock-entries.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { ChangeSearch } from "../store/change-search.ts";
import type { Reader } from "../store/cold/disk-queue.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { SpanRecords } from "../store/span-changes.ts";
import { answerHeader } from "./answer-header.ts";
import type { HandlerContext } from "./context.ts";
import { readerOf } from "./late-reads.ts";
import { INSTALLING_SNAPSHOT, LOST_IN_RESTORE } from "./pairs.ts";
import { whyBehind } from "./routes.ts";
import { compacted, watchResult } from "./watch-events.ts";
import { WatchPace } from "./watch-pace.ts";

/**
 * How many past changes are scanned before a search is queued. This usually covers all since the client's last call.
 */
const FIRST_SCAN_CHANGES = 200;
/** Fewer changes than this are quicker to scan than to look up in the key index. */
const INDEXED_CHANGES_MIN = 32;
/** How many keys and changes one watch may visit in the key index. */
const INDEX_LOOKS_MAX = 1_000;
/** The same for a cold store, where a scan would read all the missed changes from the disk. */
const COLD_INDEX_LOOKS_MAX = 10_000;
/** While large reads queue for the disk, a response is kept to a small read, even with previous values. */
const SMALL_RESPONSE = { limitBytes: COLD_SMALL_READ_BYTES / 3, limitCount: 2 * COLD_BATCH_RECORDS };

const TOO_MANY = "too many clients are watching at this server; try another server";
const STOPPING = "this server is stopping; try another server";
const NO_LEADER = "the cluster has no leader, so changes cannot be reported; retry, or try another server";

export interface WatchAnswers extends Pick<KvHandlers, "watch"> {
  /** Like `watch`, for a caller that waits for one change, such as the release of a lock. It never gathers changes. */
  readonly watchOnce: KvHandlers["watch"];
}

/** Returns the watch handler, a long poll that waits until there are changes. No state is kept between calls. */
export function watchAnswers(parts: HandlerContext): WatchAnswers {
  const pace = new WatchPace(parts.clock);
  const finds = new SearchCache(parts.clock);
  const handlerWith =
    (watching: Watching): KvHandlers["watch"] =>
    async (args, context) => {
      const { flags } = args;
      const refused = (result: Refusal): KvWatchRes => ({ header: answerHeader(parts), result });
      if (args.cluster !== 0 && args.cluster !== parts.membership.clusterId)
        return refused(refusal(KvStatus.KV_OTHER_CLUSTER));
      const leave = parts.port.watcherSlots.enter(context);
      if (leave === undefined) return refused(refusal(KvStatus.KV_BUSY, TOO_MANY));
      try {
        const end =
          args.from === 0 ? await findPresent(parts) : await changesFrom(parts, watching, args, context);
        if ("status" in end) return refused(end);
        return parts.late.answer<KvWatchRes>(
          context,
          () => new EncodedResult(encodedOnce(parts, flags, end)),
          { isPatient: true },
        );
      } finally {
        leave();
      }
    };
  return {
    watch: handlerWith({ pace, finds, mayGather: true }),
    watchOnce: handlerWith({ pace, finds, mayGather: false }),
  };
}

/** What the calls of one handler share. */
interface Watching {
  readonly pace: WatchPace;
  readonly finds: SearchCache;
  readonly mayGather: boolean;
}

/** Caches search results for one turn of the event loop, since many watchers may ask for the same changes. */
class SearchCache {
  private readonly clock: Clock;
  private readonly found = new Map<string, Found>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get({ name }: Interest, from: number): Found | undefined {
    return this.found.get(`${from} ${name}`);
  }

  keep({ name }: Interest, from: number, found: Found): Found {
    if (this.found.size === 0) this.clock.endOfTurn(() => this.found.clear());
    this.found.set(`${from} ${name}`, found);
    return found;
  }
}

type Refusal = Extract<KvWatchRes["result"], { readonly message: string }>;

/** Returns the position at which a watch "from now" starts, which is after all writes acknowledged so far. */
async function findPresent(parts: HandlerContext): Promise<Found | Refusal> {
  if (!(await parts.reads.pass())) return refusal(KvStatus.KV_UNAVAILABLE, whyBehind(parts));
  const next = parts.machine.revision + 1;
  return obstacleTo(parts.machine.store, next) ?? { revisions: [], next };
}

/** Looks for changes in the past, and waits if there are none. */
async function changesFrom(
  parts: HandlerContext,
  { pace, finds, mayGather }: Watching,
  args: KvWatchArgs,
  context: KvContext,
): Promise<Found | Refusal> {
  const { machine, clock, random, searches, waiters, reads, limits } = parts;
  const { store } = machine;
  const interest = interestOf(machine, args);
  // Build the key matcher lazily, because it copies the watched ranges and most watchers have no
  // past changes to search.
  let hasKey: ((key: Uint8Array) => boolean) | undefined;
  // A snapshot's records are installed before its leases, and in between a lock entry would pass for data.
  let hasMissedLeases = false;
  const isSought = (change: Change): boolean => {
    hasMissedLeases ||= machine.isInstalling && (args.flags & KV_WATCH_NO_LOCKS) !== 0;
    hasKey ??= spanMatcher(args.spans);
    return hasKey(change.key) && interest.wants(change) && !isLeap(change);
  };
  const waitMs = PROCEDURES.watch.waitMs!(args) * shortenedAtRandom(random, WAIT_JITTER);
  const arrivedMs = clock.nowMs();
  const deadlineMs = arrivedMs + waitMs;
  const mustGather = (): boolean => mayGather && waitMs > 0 && pace.mustGather(context.peer, arrivedMs);
  const onGone = (listener: () => void): (() => void) => context.onGone(listener);
  const reader = readerOf(context);
  let { from } = args;
  for (let isTimeUp = false; ;) {
    if (from <= store.revision) {
      if (mustGather()) await pace.gather();
      await pace.turn(context.peer);
      const finding = store.cold.read(reader, () => startOf(store, from));
      const start = finding instanceof Promise ? await finding : finding;
      if (typeof start !== "number") return start;
      from = start;
    }
    const known = finds.get(interest, from);
    if (known !== undefined) return known;
    const candidates = candidatesFor(machine, args, from);
    const limit = isCrowded(store, from, reader) ? SMALL_RESPONSE : { limitBytes: limits.rangeBytes };
    const search = new ChangeSearch(store, { from, candidates, isSought, ...limit });
    const scanning = store.cold.read(reader, () => search.advance(FIRST_SCAN_CHANGES));
    if (scanning instanceof Promise) await scanning;
    let isWhole = search.isDone || (await searches.complete(search, reader));
    // Finish the first transaction even after the timeout, or every later call would stop at the same position. While
    // a snapshot is being installed, the store may lack the transaction's end.
    while (!isWhole && search.next === from && !machine.isInstalling)
      isWhole = await searches.complete(search, reader);
    if (hasMissedLeases) return refusal(KvStatus.KV_UNAVAILABLE, INSTALLING_SNAPSHOT);
    const { revisions, next } = search;
    if (revisions.length > 0) return finds.keep(interest, from, { revisions, next });
    const obstacle = obstacleTo(store, next);
    if (obstacle !== undefined) return obstacle;
    if (isTimeUp || !isWhole) return { revisions, next };
    from = next;
    const leftMs = deadlineMs - clock.nowMs();
    const waited: Waited =
      leftMs > 0 ? await waiters.wait(interest, from, leftMs, onGone) : { kind: "timeIsUp", next };
    if (waited.kind === "found") {
      if (mustGather()) continue;
      await pace.turn(context.peer, args.flags & KV_WATCH_PREVIOUS ? undefined : waited.found.bytes);
      return waited.found;
    }
    if (waited.kind === "look") continue;
    if (waited.kind !== "timeIsUp") return interruption(parts, waited.kind);
    isTimeUp = true;
    from = waited.next;
    // An empty response asserts that nothing changed, so first confirm that this server is up to date.
    if (!(await reads.pass())) return refusal(KvStatus.KV_UNAVAILABLE, whyBehind(parts));
  }
}

/** Whether a large response would have to wait for the disk behind other readers. */
function isCrowded(store: MvccStore, from: number, reader: Reader): boolean {
  return from < store.changes.firstInMemory && store.cold.wouldQueueLargeRead(reader);
}

/** Returns the refusal for a wait that the server has ended early. */
function interruption(parts: HandlerContext, cause: "stopping" | "noLeader" | "behind"): Refusal {
  if (cause === "behind") return refusal(KvStatus.KV_UNAVAILABLE, whyBehind(parts));
  return refusal(KvStatus.KV_UNAVAILABLE, cause === "stopping" ? STOPPING : NO_LEADER);
}

/** Moves `from` to the start of its transaction. Returns a refusal if a restore has lost that revision. */
function startOf(store: MvccStore, from: number): number | Refusal {
  if (obstacleTo(store, from) !== undefined) return from;
  if (store.changes.leapOver(from - 1) !== undefined) return refusal(KvStatus.KV_COMPACTED, LOST_IN_RESTORE);
  return store.changes.firstWith(from);
}

/**
 * Finds the changes of the watched keys in the key index, if that is cheaper than scanning. Without this, every watcher
 * that returns after an outage would read all the changes that it has missed, whatever their keys.
 */
function candidatesFor(
  { store, isInstalling }: StateMachine,
  { spans }: KvWatchArgs,
  from: number,
): SpanRecords | undefined {
  const missed = store.revision + 1 - from;
  if (isInstalling || missed < INDEXED_CHANGES_MIN) return undefined;
  const looksMax = store.cold.isCold ? COLD_INDEX_LOOKS_MAX : INDEX_LOOKS_MAX;
  return store.spans.recordsFrom(spans.map(keyOrSpan), from, Math.min(missed, looksMax));
}

function interestOf(machine: StateMachine, args: KvWatchArgs): Interest {
  const { spans, flags, gatherMs } = args;
  return {
    name: toLatin1(encodeXdr(kvWatchArgsCodec, { cluster: 0, from: 0, spans, flags, waitMs: 0, gatherMs })),
    spans,
    gatherMs,
    wants: (change) =>
      isWanted(flags, change.kind === StoreRecordKind.STORE_PUT) &&
      !(flags & KV_WATCH_NO_LOCKS && changesLockEntry(machine, change)),
  };
}

/** Returns the reason why changes from revision `from` on cannot be reported, or undefined if they can. */
function obstacleTo({ oldestRevision, isBetweenHistories }: MvccStore, from: number): Refusal | undefined {
  if (isBetweenHistories) return refusal(KvStatus.KV_UNAVAILABLE, INSTALLING_SNAPSHOT);
  return oldestRevision > 0 && from <= oldestRevision ? compacted(oldestRevision) : undefined;
}

/** Caches encoded watch results, so that a result that many watchers share is encoded only once. */
const encoded = new WeakMap<Found, Uint8Array>();
/** The one large result in that cache. Responses that wait for room must not keep theirs. */
let largeFound: WeakRef<Found> | undefined;

function encodedOnce(parts: HandlerContext, flags: number, found: Found): Uint8Array {
  const known = encoded.get(found);
  if (known !== undefined) return known;
  const result = watchResult(parts.machine.store, parts.limits.rangeBytes, flags, found);
  const bytes = encodeXdr(kvWatchResCodec, { header: answerHeader(parts), result });
  if (bytes.length > LARGE_REPLY_BYTES) {
    const previous = largeFound?.deref();
    if (previous !== undefined) encoded.delete(previous);
    largeFound = new WeakRef(found);
  }
  encoded.set(found, bytes);
  return bytes;
}
