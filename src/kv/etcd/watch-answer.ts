import {
  KV_EVENTS_MAX,
  KV_VALUE_MAX,
  KV_WATCH_NO_LOCKS,
  KV_WATCH_NO_VALUES,
  KV_WATCH_PREVIOUS,
  type KvEvent,
  KvEventKind,
  KvStatus,
  type KvWatchArgs,
} from "../gen/kv.ts";
import { type KeySpan, RESULT_BYTES_MAX } from "../protocol/arguments.ts";
import { isWanted, PAIR_BYTES, shownPair } from "../protocol/model/events.ts";
import { bytesOf } from "../protocol/model/pairs.ts";
import { spanMatcher } from "../protocol/model/span-index.ts";
import { okWith, type ResultOf } from "./answer.ts";
import { Refused, unless } from "./errors.ts";
import { isLockEntry } from "./lock-entries.ts";
import { isCarriable, pairsIn, requireCarriable } from "./pair.ts";
import type { EtcdReader } from "./reader.ts";
import type { EtcdChange, EtcdRevision, KeyBounds } from "./revision-collector.ts";

/** The limit on key and value bytes for a response with a single revision. It leaves room for each event's overhead. */
const ALONE_BYTES_MAX = RESULT_BYTES_MAX - PAIR_BYTES * KV_EVENTS_MAX;

type ShownChange = KvEvent & Pick<EtcdChange, "omittedBytes">;

/** Collects the events for one answer to KV_WATCH: whole revisions, as long as there is room. */
export class WatchAnswer {
  /** The first revision that this response does not cover. */
  next: number;
  /** True if the revision `next` did not fit in the response. */
  isFull = false;
  private readonly events: KvEvent[] = [];
  /** The positions of the events whose previous pairs have yet to be read. */
  private readonly lacking: number[] = [];
  private readonly spans: readonly KeySpan[];
  private readonly flags: number;
  private readonly hasKey: (key: Uint8Array) => boolean;
  private room: number;
  /** The events of the revision that did not fit. It is empty if the gateway had no memory for them. */
  private leftOver: readonly KvEvent[] = [];

  constructor({ from, spans, flags }: Pick<KvWatchArgs, "from" | "spans" | "flags">, limitBytes: number) {
    this.next = from;
    this.spans = spans;
    this.flags = flags;
    this.hasKey = spanMatcher(spans);
    this.room = limitBytes;
  }

  get hasNews(): boolean {
    return this.isFull || this.events.length > 0;
  }

  /** Whether `readLackingValues` must be called before `result`. */
  get lacksValues(): boolean {
    return this.lacking.length > 0;
  }

  /** Adds a revision's matching events if they fit. Revisions must arrive in order, and duplicates are ignored. */
  add({ revision, events: all, dropped }: EtcdRevision): void {
    if (this.isFull || revision < this.next) return;
    this.next = revision;
    this.isFull = dropped !== undefined && this.watchesWithin(dropped);
    if (this.isFull) return;
    const events = all.filter((event) => this.wants(event)).map((event) => this.shaped(event));
    let bytes = events.reduce((sum, { pair }) => sum + bytesOf(pair), 0);
    const previousBytes = events.reduce((sum, event) => sum + previousBytesOf(event), 0);
    const fits = this.events.length === 0 ? bytes <= ALONE_BYTES_MAX : bytes + previousBytes <= this.room;
    if (
      !fits ||
      this.events.length + events.length > KV_EVENTS_MAX ||
      !events.every(({ pair }) => isCarriable(pair))
    ) {
      this.isFull = true;
      this.leftOver = events;
      return;
    }
    for (const event of events) {
      bytes += previousBytesOf(event);
      const hasRoom = events.length === 1 || bytes <= this.room;
      if (hasRoom && event.omittedBytes > 0) this.lacking.push(this.events.length);
      this.events.push(hasRoom ? event : { ...event, previous: null });
    }
    this.room -= bytes;
    this.next = revision + 1;
  }

  /** Advances past `revision`. The caller must have added all matching events up to that revision. */
  skipThrough(revision: number): void {
    if (!this.isFull) this.next = Math.max(this.next, revision + 1);
  }

  /** Reads the previous pairs that the gateway has not kept. After a compaction they are unknown, as in etcd's own watch. */
  async readLackingValues(reader: Pick<EtcdReader, "read">): Promise<void> {
    const { events, lacking } = this;
    const requests = lacking.map((at) => {
      const { key, modRevision } = events[at]!.pair;
      return { key, revision: modRevision - 1 };
    });
    const responses = await reader.read(requests).catch(unless("COMPACTED"));
    for (const [index, at] of lacking.splice(0).entries())
      events[at] = { ...events[at]!, previous: pairsIn(responses?.[index])[0] ?? null };
  }

  /** @throws Refused if a direct client of etcd has changed more in one revision than fits in a response */
  result(): ResultOf<"watch"> {
    const { events, next, leftOver } = this;
    if (events.length > 0 || !this.isFull) return okWith({ events, next });
    for (const { pair } of leftOver) requireCarriable(pair);
    const what =
      leftOver.length === 0
        ? "more keys than fit into the gateway's memory"
        : `${leftOver.length} of the watched keys, which is too many for one response`;
    throw new Refused(
      KvStatus.KV_TOO_LARGE,
      `etcd revision ${next} changes ${what}; read the keys again, then watch from the next revision`,
    );
  }

  private watchesWithin({ first, last }: KeyBounds): boolean {
    const startsWithin = ({ start }: KeySpan): boolean =>
      Buffer.compare(first, start) <= 0 && Buffer.compare(start, last) <= 0;
    return this.hasKey(first) || this.spans.some(startsWithin);
  }

  private wants({ kind, pair, previous }: EtcdChange): boolean {
    const isPut = kind === KvEventKind.KV_EVENT_PUT;
    if (!isWanted(this.flags, isPut) || !this.hasKey(pair.key)) return false;
    const changed = isPut ? pair : previous;
    return !(this.flags & KV_WATCH_NO_LOCKS && changed !== null && isLockEntry(changed));
  }

  private shaped(event: EtcdChange): ShownChange {
    const { kind, pair, previous } = event;
    // Share the feed's object if possible, because thousands of watchers can get the same thousand events.
    if (previous === null && !(this.flags & KV_WATCH_NO_VALUES)) return event;
    const before =
      previous !== null && this.flags & KV_WATCH_PREVIOUS ? shownPair(this.flags, previous) : null;
    const omittedBytes = this.flags & KV_WATCH_NO_VALUES ? 0 : event.omittedBytes;
    const isShown = before !== null && isCarriable(before) && omittedBytes <= KV_VALUE_MAX;
    return {
      kind,
      pair: shownPair(this.flags, pair),
      previous: isShown ? before : null,
      omittedBytes: isShown ? omittedBytes : 0,
    };
  }
}

function previousBytesOf({ previous, omittedBytes }: ShownChange): number {
  return bytesOf(previous) + omittedBytes;
}
