import { KV_LOOKS_MAX } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import type { CheckedStore } from "../../protocol/model/checks.ts";
import { type DraftBase, type FirstKeys, tooManyLockEntries } from "../../protocol/model/draft.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { RecordFilter } from "../../protocol/model/list-query.ts";
import type { LocatedKey, Looks, Pair } from "../../protocol/model/pairs.ts";
import type { ListSearch } from "../store/list-search.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { LeasedState } from "./leases.ts";

const FIRST = new Uint8Array(0);

/** The cost of reading a record, in units of work: `RECORD_STEPS`, plus 1 for every `STEP_BYTES` of its value. */
const RECORD_STEPS = 4;
const STEP_BYTES = 1024;

/** The number of keys to exclude from a listing at which skipping them by rank is faster than visiting each. */
const COUNTED_MIN = 100;

/** Thrown by `StoreAsOf.keys` when its work budget runs out. Raise `stepsMax` and repeat the same call. */
export const OUT_OF_STEPS: unique symbol = Symbol("out of steps");

type Age = Pick<Pair, "createRevision" | "keyVersion">;

/** The store as the operations of a transaction see it. */
export class StoreAsOf implements DraftBase {
  /** The units of work done so far. Visiting a key costs one step. */
  steps = 0;
  /** The value of `steps` at which a listing of keys is interrupted. */
  stepsMax: number = Number.POSITIVE_INFINITY;
  protected readonly store: MvccStore;
  private readonly revision: number;
  private readonly isLockEntry: RecordFilter;
  /** The search of the current operation, which is resumed if that operation is interrupted. */
  private search: ListSearch | undefined;

  /** @param revision  the current one, or an earlier one that can still be read */
  constructor(store: MvccStore, revision: number, isLockEntry: RecordFilter) {
    this.isLockEntry = isLockEntry;
    this.store = store;
    this.revision = revision;
  }

  get lastNumber(): number {
    return this.revision;
  }

  /** Announces the values of single keys that a transaction may read. */
  expectValues(keys: () => readonly Uint8Array[]): void {
    const { store, revision } = this;
    store.changes.expectPairs(() => keys().map((key) => store.recordAt(store.locate(key), revision)));
  }

  get(key: Uint8Array): Pair | undefined {
    const pair = this.store.get(key, this.revision);
    if (pair !== undefined) this.steps += RECORD_STEPS + pair.value.length / STEP_BYTES;
    return pair;
  }

  /**
   * Looks up a key at this view's revision. The result's `modRevision` is a record number, so use it only to test
   * whether the key existed.
   */
  locate(key: Uint8Array): LocatedKey {
    const at = this.store.locate(key);
    return { ...at, modRevision: this.store.recordAt(at, this.revision) };
  }

  ageOf({ key }: LocatedKey): Age {
    return this.get(key) ?? { createRevision: 0, keyVersion: 0 };
  }

  /**
   * Lists up to `limit` keys of a range, excluding the `hidden` keys. Call `endOperation` before listing other keys.
   * @throws OUT_OF_STEPS
   */
  keys(
    { start, end }: KeySpan,
    limit: number,
    hidden: readonly LocatedKey[],
    withoutLocks: boolean,
  ): FirstKeys {
    const { store, revision } = this;
    const isSkipped = withoutLocks ? this.isLockEntry : undefined;
    const search = this.search ?? store.search({ start, end, limit, revision, hidden, isSkipped });
    this.steps += search.advance(Math.max(1, this.stepsMax - this.steps));
    this.search = search;
    if (!search.isDone) throw OUT_OF_STEPS;
    search.expectRecords();
    return { keys: search.keys().items, more: search.next !== undefined };
  }

  endOperation(): void {
    this.search = undefined;
  }
}

/** The store as a transaction sees it when it is applied. Only values are read from the disk. */
export class StoreNow extends StoreAsOf implements CheckedStore {
  private readonly leases: LeasedState["leases"];
  /** Caches the rank of each key that listings exclude, which is the number of keys before it in the store. */
  private readonly ranks = new Map<LocatedKey, number>();

  constructor({ store, leases }: LeasedState) {
    super(store, store.revision, boundedLockFilter(leases));
    this.leases = leases;
  }

  override locate(key: Uint8Array): LocatedKey {
    return this.store.locate(key);
  }

  override ageOf(at: LocatedKey): Age {
    return this.store.ageAt(at);
  }

  /**
   * Lists the keys of a range, and skips the leading `hidden` keys by rank. Otherwise each of a thousand range
   * deletions in a transaction could visit a thousand keys that are already deleted.
   */
  override keys(
    span: KeySpan,
    limit: number,
    hidden: readonly LocatedKey[],
    withoutLocks: boolean,
  ): FirstKeys {
    this.endOperation();
    if (hidden.length < COUNTED_MIN) return super.keys(span, limit, hidden, withoutLocks);
    if (this.count(span) === hidden.length) return { keys: [], more: false };
    // Binary search for the number of hidden keys that precede the first visible key.
    let low = 0;
    let high = hidden.length;
    const before = span.start.length === 0 ? 0 : this.count({ start: FIRST, end: span.start });
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (this.rankOf(hidden[middle]!) - before === middle) low = middle + 1;
      else high = middle;
    }
    const first = Math.max(0, low - 1);
    return super.keys(
      { ...span, start: low === 0 ? span.start : hidden[first]!.key },
      limit,
      hidden.slice(first),
      withoutLocks,
    );
  }

  count({ start, end }: KeySpan): number {
    return this.store.count({ start, end });
  }

  hasLease(key: Uint8Array, lease: Uint8Array): boolean {
    const at = this.locate(key);
    if (at.modRevision === 0) return false;
    return (this.leases.ownerOf(this.store.recordAt(at))?.id ?? "") === toLatin1(lease);
  }

  changedSince(span: KeySpan, revision: number, looks: Looks): boolean | "gone" | "tooMany" {
    return this.store.spans.since(span, revision, looks);
  }

  private rankOf(at: LocatedKey): number {
    const rank = this.ranks.get(at) ?? this.count({ start: FIRST, end: at.key });
    this.ranks.set(at, rank);
    return rank;
  }
}

/** Returns a test for current lock entries. It throws after KV_LOOKS_MAX matches, to bound a transaction's work. */
function boundedLockFilter(leases: LeasedState["leases"]): RecordFilter {
  let matches = 0;
  return (record) => {
    if (!leases.isLockEntry(record)) return false;
    matches += 1;
    if (matches > KV_LOOKS_MAX) throw tooManyLockEntries();
    return true;
  };
}
