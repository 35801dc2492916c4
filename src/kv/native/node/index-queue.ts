/** The array is compacted only when at least this many slots at its front are empty. */
const SLACK = 4096;

/**
 * A map from increasing indexes, such as log indexes, to items that are mostly removed in insertion order.
 *
 * A Map that is constantly filled and emptied keeps replacing its hash table, and the old tables keep their items alive
 * through young-generation garbage collections. An array avoids that.
 */
export class IndexQueue<Item> {
  private slots: (Item | undefined)[] = [];
  /** The index of slot 0. */
  private base = 0;
  /** All slots before this one are empty. */
  private head = 0;
  private count = 0;

  get size(): number {
    return this.count;
  }

  /** @param index  greater than all that were set since the queue was last empty */
  set(index: number, item: Item): void {
    if (this.count === 0) {
      this.clear();
      this.base = index;
    } else if (this.head >= SLACK && 2 * this.head >= this.slots.length) {
      this.slots.splice(0, this.head);
      this.base += this.head;
      this.head = 0;
    }
    if (index < this.base + this.slots.length) throw new RangeError(`index ${index} was passed already`);
    while (this.base + this.slots.length < index) this.slots.push(undefined);
    this.slots.push(item);
    this.count += 1;
  }

  get(index: number): Item | undefined {
    return index < this.base ? undefined : this.slots[index - this.base];
  }

  /** @param index  an index that has an item */
  replace(index: number, item: Item): void {
    this.slots[index - this.base] = item;
  }

  /** Removes and returns the item at `index`, or returns undefined if there is none. */
  delete(index: number): Item | undefined {
    const { slots } = this;
    const at = index - this.base;
    const item = at >= 0 && at < slots.length ? slots[at] : undefined;
    if (item === undefined) return undefined;
    slots[at] = undefined;
    this.count -= 1;
    while (this.head < slots.length && slots[this.head] === undefined) this.head += 1;
    return item;
  }

  clear(): void {
    this.slots = [];
    this.head = 0;
    this.count = 0;
  }

  /** Yields the items in index order. Items may be deleted during the iteration. */
  *[Symbol.iterator](): Generator<[number, Item], void> {
    for (let at = this.head; at < this.slots.length; at++) {
      const item = this.slots[at];
      if (item !== undefined) yield [this.base + at, item];
    }
  }
}
