/** A first-in, first-out list that an item can also leave from the middle, all in constant time. */
export class WaitingList<Item> {
  private readonly items = new Set<Item>();
  /**
   * An iterator that yields the oldest item. It is reused, because each new iterator would have to skip all deleted
   * entries, which takes quadratic time.
   */
  private oldest: Iterator<Item, undefined> | undefined;

  get size(): number {
    return this.items.size;
  }

  add(item: Item): void {
    this.items.add(item);
  }

  /** Returns false if the item is not in the list. */
  delete(item: Item): boolean {
    // An iterator that does not advance keeps all earlier hash tables of its set in memory.
    if (this.items.size <= 1) this.oldest = undefined;
    return this.items.delete(item);
  }

  takeOldest(): Item | undefined {
    if (this.items.size === 0) return undefined;
    this.oldest ??= this.items.values();
    const item = this.oldest.next().value!;
    this.delete(item);
    return item;
  }

  takeAll(): Item[] {
    return Array.from({ length: this.size }, () => this.takeOldest()!);
  }
}
