import { watch as costOfWatch } from "../../protocol/call-costs.ts";
import type { Interval } from "../../protocol/model/interval-tree.ts";
import { SpanIndex } from "../../protocol/model/span-index.ts";
import type { KeySpan } from "../../protocol/procedures.ts";
import { IDLE_INTEREST_MS, IDLE_INTERESTS_BYTES, PURGED_RANGES_PER_POLL } from "../policy.ts";

/** The key ranges of a watch. Interests with the same name have the same ranges. */
export interface NamedSpans {
  readonly name: string;
  readonly spans: readonly KeySpan[];
}

interface Entry<Owner> {
  readonly name: string;
  readonly intervals: Interval[];
  /** An estimate of the entry's memory. */
  readonly bytes: number;
  readonly owners: Set<Owner>;
}

/**
 * Finds the watchers of a key.
 *
 * A watcher repeats its long poll after each response, and indexing its ranges is the largest cost of a poll. An
 * interest without owners therefore stays in the index for a moment. Such idle interests are removed a few at a time,
 * because thousands of polls can end at once.
 */
export class InterestIndex<Owner> {
  private readonly ranges = new SpanIndex<Entry<Owner>>();
  private readonly entries = new Map<string, Entry<Owner>>();
  /** When each entry without owners lost its last owner, oldest first. */
  private readonly idleSinceMs = new Map<Entry<Owner>, number>();
  private idleBytes = 0;

  add(interest: NamedSpans, owner: Owner): void {
    const entry = this.entries.get(interest.name) ?? this.insert(interest);
    if (this.idleSinceMs.delete(entry)) this.idleBytes -= entry.bytes;
    entry.owners.add(owner);
  }

  /** Removes an owner, which must have been added with this interest. */
  delete({ name }: NamedSpans, owner: Owner, nowMs: number): void {
    const entry = this.entries.get(name)!;
    entry.owners.delete(owner);
    if (entry.owners.size > 0) return;
    this.idleSinceMs.set(entry, nowMs);
    this.idleBytes += entry.bytes;
  }

  /** Calls `visit` for each range that contains the key, with the owners of its interest. An idle interest has none. */
  forEach(key: Uint8Array, visit: (owners: ReadonlySet<Owner>) => void): void {
    this.ranges.forEach(key, ({ owners }) => visit(owners));
  }

  /** Removes some of the interests whose watchers have not returned. Call it periodically. */
  poll(nowMs: number): void {
    if (this.idleBytes > 0) this.purge(PURGED_RANGES_PER_POLL, nowMs - IDLE_INTEREST_MS);
  }

  private insert({ name, spans }: NamedSpans): Entry<Owner> {
    // Remove more ranges than are added, so that a stream of new interests cannot outrun `poll`.
    this.purge(2 * spans.length, Number.NEGATIVE_INFINITY);
    const entry: Entry<Owner> = { name, intervals: [], bytes: costOfWatch({ spans }), owners: new Set() };
    for (const span of spans) entry.intervals.push(this.ranges.add(span, entry));
    this.entries.set(name, entry);
    return entry;
  }

  /** Removes about `ranges` ranges of the interests that were idle at `expiredMs` or exceed the memory limit. */
  private purge(ranges: number, expiredMs: number): void {
    let left = ranges;
    for (const [entry, sinceMs] of this.idleSinceMs) {
      if (left <= 0 || (sinceMs > expiredMs && this.idleBytes <= IDLE_INTERESTS_BYTES)) return;
      for (const interval of entry.intervals) this.ranges.deleteInterval(interval, entry);
      this.entries.delete(entry.name);
      this.idleSinceMs.delete(entry);
      this.idleBytes -= entry.bytes;
      left -= entry.intervals.length;
    }
  }
}
