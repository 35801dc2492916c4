import type { KeySpan } from "../../protocol/arguments.ts";
import type { CheckedStore } from "../../protocol/model/checks.ts";
import type { DraftBase, FirstKeys } from "../../protocol/model/draft.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { LocatedKey, Looks, Pair } from "../../protocol/model/pairs.ts";
import type { ListSearch } from "../store/list-search.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { LeasedState } from "./leases.ts";

const FIRST = new Uint8Array(0);

/** Reading a record takes this many steps, and one more for each of these many bytes. */
const RECORD_STEPS = 4;
const STEP_BYTES = 1024;

/** Fewer hidden keys are quicker to visit. */
const COUNTED_MIN = 100;

/** What `StoreAsOf.keys` throws when it is to be called again, with the same arguments and more steps. */
export const OUT_OF_STEPS: unique symbol = Symbol("out of steps");

type Age = Pick<Pair, "createRevision" | "keyVersion">;

/** The store as the operations of a transaction see it. */
export class StoreAsOf implements DraftBase {
  /** How many it has taken. Looking at a key is one. */
  steps = 0;
  /** A listing of keys is interrupted when there are this many. */
  stepsMax: number = Number.POSITIVE_INFINITY;
  protected readonly store: MvccStore;
  private readonly revision: number;
  /** That of an interrupted call of `keys`. */
  private search: ListSearch | undefined;

  /** @param revision  the current one, or an earlier one that can still be read */
  constructor(store: MvccStore, revision: number) {
    this.store = store;
    this.revision = revision;
  }

  get lastNumber(): number {
    return this.revision;
  }

  get(key: Uint8Array): Pair | undefined {
    const pair = this.store.get(key, this.revision);
    if (pair !== undefined) this.steps += RECORD_STEPS + pair.value.length / STEP_BYTES;
    return pair;
  }

  /** Its `modRevision` is that of the record, and only says whether the key existed. */
  locate(key: Uint8Array): LocatedKey {
    const at = this.store.locate(key);
    return { ...at, modRevision: this.store.recordAt(at, this.revision) };
  }

  ageOf({ key }: LocatedKey): Age {
    return this.get(key) ?? { createRevision: 0, keyVersion: 0 };
  }

  /** @throws OUT_OF_STEPS */
  keys({ start, end }: KeySpan, limit: number, hidden: readonly LocatedKey[]): FirstKeys {
    const { store, revision } = this;
    const search = this.search ?? store.search({ start, end, limit, revision, hidden });
    this.steps += search.advance(Math.max(1, this.stepsMax - this.steps));
    this.search = search.isDone ? undefined : search;
    if (!search.isDone) throw OUT_OF_STEPS;
    return { keys: search.keys().items, more: search.next !== undefined };
  }
}

/** The store as a transaction sees it when it is applied. Only values are read from the disk. */
export class StoreNow extends StoreAsOf implements CheckedStore {
  private readonly leases: LeasedState["leases"];
  /** How many keys come before each hidden one. */
  private readonly ranks = new Map<LocatedKey, number>();

  constructor({ store, leases }: LeasedState) {
    super(store, store.revision);
    this.leases = leases;
  }

  override locate(key: Uint8Array): LocatedKey {
    return this.store.locate(key);
  }

  override ageOf(at: LocatedKey): Age {
    return this.store.ageAt(at);
  }

  /** Passes over hidden keys by counting: each of a thousand deletions of a span would visit a thousand. */
  override keys(span: KeySpan, limit: number, hidden: readonly LocatedKey[]): FirstKeys {
    if (hidden.length < COUNTED_MIN) return super.keys(span, limit, hidden);
    if (this.count(span) === hidden.length) return { keys: [], more: false };
    // So many of the hidden keys come before the first one that is not.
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
