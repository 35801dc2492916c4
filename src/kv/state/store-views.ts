import type { KeySpan } from "../arguments.ts";
import { toLatin1 } from "../store/latin1.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import type { KeyPlace, Pair } from "../store/pairs.ts";
import type { Looks } from "../store/span-changes.ts";
import type { CheckedStore } from "./checks.ts";
import type { DraftBase, FirstKeys } from "./draft.ts";
import type { LeasedState } from "./leases.ts";

const FIRST = new Uint8Array(0);

/** The store as the operations of a transaction see it. */
export class StoreAsOf implements DraftBase {
  protected readonly store: MvccStore;
  private readonly revision: number;

  /** @param revision  the current one, or an earlier one that can still be read */
  constructor(store: MvccStore, revision: number) {
    this.store = store;
    this.revision = revision;
  }

  get lastNumber(): number {
    return this.revision;
  }

  get(key: Uint8Array): Pair | undefined {
    return this.store.get(key, this.revision);
  }

  locate(key: Uint8Array): KeyPlace {
    if (this.revision === this.store.revision) return this.store.locate(key);
    return { key, place: 0, modRevision: this.get(key)?.modRevision ?? 0 };
  }

  keys({ start, end }: KeySpan, limit: number): FirstKeys {
    const { lists } = this.store;
    const search = lists.search({
      ...{ start, end, from: FIRST, isBackwards: false, separator: undefined, isCount: false },
      ...{ limit, revision: this.revision },
    });
    search.advance(Number.POSITIVE_INFINITY);
    return { keys: lists.keysOf(search, Number.POSITIVE_INFINITY).items, more: search.next !== undefined };
  }
}

/** The store as the checks of a transaction see it. */
export class StoreNow extends StoreAsOf implements CheckedStore {
  private readonly leases: LeasedState["leases"];

  constructor({ store, leases }: LeasedState) {
    super(store, store.revision);
    this.leases = leases;
  }

  ageOf(key: Uint8Array): Pick<Pair, "createRevision" | "keyVersion"> {
    return this.store.lists.ageOf(key);
  }

  count({ start, end }: KeySpan): number {
    return this.store.lists.countNow({ start, end, from: FIRST, isBackwards: false });
  }

  hasLease(key: Uint8Array, lease: Uint8Array): boolean {
    if (this.locate(key).modRevision === 0) return false;
    return (this.leases.ownerOf(this.store.bindings.recordOf(key))?.id ?? "") === toLatin1(lease);
  }

  changedSince(span: KeySpan, revision: number, looks: Looks): boolean | "gone" | "tooMany" {
    return this.store.spans.since(span, revision, looks);
  }
}
