import {
  KV_EVENTS_MAX,
  KV_WATCH_NO_LOCKS,
  KV_WATCH_NO_VALUES,
  KV_WATCH_PREVIOUS,
  type KvEvent,
  KvEventKind,
  KvStatus,
  type KvWatchArgs,
} from "../gen/kv.ts";
import { RESULT_BYTES_MAX } from "../protocol/arguments.ts";
import { isWanted, PAIR_BYTES, shownPair } from "../protocol/model/events.ts";
import { bytesOf } from "../protocol/model/pairs.ts";
import { spanMatcher } from "../protocol/model/span-index.ts";
import { okWith, type ResultOf } from "./answer.ts";
import { Refused } from "./errors.ts";
import { isLockEntry } from "./lock-entries.ts";
import { isCarriable, requireCarriable } from "./pair.ts";
import type { EtcdChange, EtcdRevision } from "./revisions.ts";

/** The limit on key and value bytes for a response with a single revision. It leaves room for each event's overhead. */
const ALONE_BYTES_MAX = RESULT_BYTES_MAX - PAIR_BYTES * KV_EVENTS_MAX;

/** Collects the events for one answer to KV_WATCH: whole revisions, as long as there is room. */
export class WatchAnswer {
  /** The first revision that this response does not cover. */
  next: number;
  /** True if the revision `next` did not fit in the response. */
  isFull = false;
  private readonly events: KvEvent[] = [];
  private readonly flags: number;
  private readonly hasKey: (key: Uint8Array) => boolean;
  private room: number;
  /** The events of the revision that did not fit. */
  private leftOver: readonly KvEvent[] = [];

  constructor({ from, spans, flags }: Pick<KvWatchArgs, "from" | "spans" | "flags">, limitBytes: number) {
    this.next = from;
    this.flags = flags;
    this.hasKey = spanMatcher(spans);
    this.room = limitBytes;
  }

  get hasNews(): boolean {
    return this.isFull || this.events.length > 0;
  }

  /** Adds a revision's matching events if they fit. Revisions must arrive in order, and duplicates are ignored. */
  add({ revision, events: all }: EtcdRevision): void {
    if (this.isFull || revision < this.next) return;
    const events = all.filter((event) => this.wants(event)).map((event) => this.shaped(event));
    let bytes = events.reduce((sum, { pair }) => sum + bytesOf(pair), 0);
    const previousBytes = events.reduce((sum, { previous }) => sum + bytesOf(previous), 0);
    const fits = this.events.length === 0 ? bytes <= ALONE_BYTES_MAX : bytes + previousBytes <= this.room;
    this.next = revision;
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
      bytes += bytesOf(event.previous);
      this.events.push(events.length > 1 && bytes > this.room ? { ...event, previous: null } : event);
    }
    this.room -= bytes;
    this.next = revision + 1;
  }

  /** Advances past `revision`. The caller must have added all matching events up to that revision. */
  skipThrough(revision: number): void {
    if (!this.isFull) this.next = Math.max(this.next, revision + 1);
  }

  /** @throws Refused if a direct client of etcd has changed more in one revision than fits in a response */
  result(): ResultOf<"watch"> {
    const { events, next, leftOver } = this;
    if (events.length > 0 || !this.isFull) return okWith({ events, next });
    for (const { pair } of leftOver) requireCarriable(pair);
    throw new Refused(
      KvStatus.KV_TOO_LARGE,
      `etcd revision ${next} changes ${leftOver.length} of the watched keys, which is too many for one response; read the keys again, then watch from the next revision`,
    );
  }

  private wants({ kind, pair, previous }: EtcdChange): boolean {
    const isPut = kind === KvEventKind.KV_EVENT_PUT;
    if (!isWanted(this.flags, isPut) || !this.hasKey(pair.key)) return false;
    const changed = isPut ? pair : previous;
    return !(this.flags & KV_WATCH_NO_LOCKS && changed !== null && isLockEntry(changed));
  }

  private shaped(event: KvEvent): KvEvent {
    const { kind, pair, previous } = event;
    // Share the feed's object if possible, because thousands of watchers can get the same thousand events.
    if (previous === null && !(this.flags & KV_WATCH_NO_VALUES)) return event;
    const before =
      previous !== null && this.flags & KV_WATCH_PREVIOUS ? shownPair(this.flags, previous) : null;
    return {
      kind,
      pair: shownPair(this.flags, pair),
      previous: before && isCarriable(before) ? before : null,
    };
  }
}
