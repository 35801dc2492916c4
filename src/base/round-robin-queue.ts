/** A queue in which owners take turns. The items of one owner keep their order. */
export class RoundRobinQueue<Owner, Item> {
  /** The queued items by owner, starting with the owner whose turn is next. No owner has an empty list. */
  private readonly queues = new Map<Owner, Item[]>();

  get isEmpty(): boolean {
    return this.queues.size === 0;
  }

  /** The number of owners that have items. */
  get ownerCount(): number {
    return this.queues.size;
  }

  /** Yields the oldest item of each owner, in the order of their turns. */
  *oldestItems(): Generator<Item> {
    for (const items of this.queues.values()) yield items[0]!;
  }

  has(owner: Owner): boolean {
    return this.queues.has(owner);
  }

  add(owner: Owner, item: Item): void {
    const items = this.queues.get(owner);
    if (items === undefined) this.queues.set(owner, [item]);
    else items.push(item);
  }

  /** Removes and returns all items of an owner. */
  delete(owner: Owner): Item[] {
    const items = this.queues.get(owner) ?? [];
    this.queues.delete(owner);
    return items;
  }

  /** Gives the next turn to the owner that would have had the last. */
  favourNewest(): void {
    for (const [owner, items] of [...this.queues].slice(0, -1)) {
      this.queues.delete(owner);
      this.queues.set(owner, items);
    }
  }

  /** Removes and returns the next item. The queue must not be empty. */
  take(): Item {
    const [owner, items] = this.queues.entries().next().value!;
    return this.takeFrom(owner, items);
  }

  /**
   * Removes and yields items in turn. An owner whose next item is not ready keeps its position.
   * @param keepsOrder  whether to stop at such an owner, instead of skipping it
   */
  *takeWhile(isReady: (owner: Owner, item: Item) => boolean, keepsOrder: boolean = false): Generator<Item> {
    // An owner that has had its turn moves to the end of the map, where the loop finds it again.
    for (const [owner, items] of this.queues) {
      if (isReady(owner, items[0]!)) yield this.takeFrom(owner, items);
      else if (keepsOrder) return;
    }
  }

  private takeFrom(owner: Owner, items: Item[]): Item {
    const item = items.shift()!;
    this.queues.delete(owner);
    if (items.length > 0) this.queues.set(owner, items);
    return item;
  }

  /** Removes and returns all items of each owner whose oldest item matches. */
  takeOwnersWhere(matches: (oldest: Item) => boolean): Item[] {
    const taken = [...this.queues].filter(([, items]) => matches(items[0]!));
    for (const [owner] of taken) this.queues.delete(owner);
    return taken.flatMap(([, items]) => items);
  }
}
