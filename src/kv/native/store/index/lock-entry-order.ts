import type { KeyEntries } from "./key-entries.ts";
import { KeyOrder } from "./key-order.ts";

/**
 * The keys that are lock entries now, in byte order. It is derived from the leases, and is not saved. A key stays a lock
 * entry until it is deleted.
 */
export class LockEntryOrder {
  private readonly entries: KeyEntries;
  private order: KeyOrder;

  constructor(entries: KeyEntries) {
    this.entries = entries;
    this.order = this.emptyOrder();
  }

  get size(): number {
    return this.order.size;
  }

  add(ref: number, key: Uint8Array): void {
    this.order.add(ref, key);
  }

  /** Call it for every key that is deleted. */
  forget(key: Uint8Array): void {
    if (this.order.size > 0) this.order.removeIfPresent(key);
  }

  clear(): void {
    this.order = this.emptyOrder();
  }

  /** Returns the number of lock entries in a key range, without visiting them. */
  count(start: Uint8Array, end: Uint8Array | undefined): number {
    return this.order.size === 0 ? 0 : this.order.countBetween(start, end);
  }

  /** Visits the lock entries of a key range until `visit` returns false. */
  walk(
    start: Uint8Array,
    end: Uint8Array | undefined,
    isBackwards: boolean,
    visit: (ref: number) => boolean,
  ): void {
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

  private emptyOrder(): KeyOrder {
    return new KeyOrder(this.entries, { isOftenEmpty: true });
  }
}
