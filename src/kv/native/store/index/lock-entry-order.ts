import type { KeyEntries } from "./key-entries.ts";
import { KeyOrder } from "./key-order.ts";

/**
 * The keys that are lock entries now, in byte order. It is derived from the leases, and is not saved. A key stays a lock
 * entry until it is deleted.
 */
export class LockEntryOrder {
  private readonly entries: KeyEntries;
  private order: KeyOrder;
  /** The ref of the latest entry if it is not in `order` yet, or 0. A lone entry is usually deleted before any read. */
  private unsorted = 0;

  constructor(entries: KeyEntries) {
    this.entries = entries;
    this.order = this.emptyOrder();
  }

  get size(): number {
    return this.order.size + (this.unsorted === 0 ? 0 : 1);
  }

  add(ref: number): void {
    this.sort();
    this.unsorted = ref;
  }

  /** Call it for every key that is deleted. */
  forget(ref: number, key: Uint8Array): void {
    if (ref === this.unsorted) this.unsorted = 0;
    else if (this.order.size > 0) this.order.removeIfPresent(ref, key);
  }

  clear(): void {
    this.order = this.emptyOrder();
    this.unsorted = 0;
  }

  /** Returns the number of lock entries in a key range, without visiting them. */
  count(start: Uint8Array, end: Uint8Array | undefined): number {
    this.sort();
    return this.order.size === 0 ? 0 : this.order.countBetween(start, end);
  }

  /** Visits the lock entries of a key range until `visit` returns false. */
  walk(
    start: Uint8Array,
    end: Uint8Array | undefined,
    isBackwards: boolean,
    visit: (ref: number) => boolean,
  ): void {
    this.sort();
    const { order } = this;
    if (order.size === 0) return;
    const cursor = isBackwards ? order.backwards(start, end) : order.between(start, end);
    while (cursor.ref !== 0 && visit(cursor.ref)) cursor.next();
  }

  /**
   * Returns the first lock entries of a key range that have `keyBytes` bytes. The entries of one lock have equal lengths,
   * and those of locks with longer names can lie between them.
   * @returns views that are valid until the store changes
   */
  withLength(
    keyBytes: number,
    { start, end }: { readonly start: Uint8Array; readonly end: Uint8Array },
    limit: number,
    isBackwards: boolean,
  ): Uint8Array[] {
    const { entries } = this;
    const keys: Uint8Array[] = [];
    this.walk(start, end, isBackwards, (ref) => {
      if (entries.length(ref) === keyBytes) keys.push(entries.key(ref));
      return keys.length < limit;
    });
    return keys;
  }

  private sort(): void {
    if (this.unsorted === 0) return;
    this.order.add(this.unsorted, this.entries.key(this.unsorted));
    this.unsorted = 0;
  }

  private emptyOrder(): KeyOrder {
    return new KeyOrder(this.entries, { isOftenEmpty: true });
  }
}
