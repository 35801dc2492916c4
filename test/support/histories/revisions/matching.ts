export interface Unmatched<Wish> {
  readonly wish: Wish;
  /** The wishes that hold what it could have had, directly or after others have moved. */
  readonly rivals: readonly Wish[];
}

/**
 * Gives each wish one of the things that fit it, no thing twice: Kuhn's augmenting paths, with one breadth-first
 * search for each wish.
 *
 * @param candidatesOf  the numbers of the things that fit a wish, the likeliest first
 * @returns the wishes that cannot be fulfilled together with those before them
 */
export function unmatched<Wish>(
  wishes: readonly Wish[],
  candidatesOf: (wish: Wish) => Iterable<number>,
): Unmatched<Wish>[] {
  const owners = new Map<number, number>();
  const things = new Map<number, number>();
  const without: Unmatched<Wish>[] = [];
  wishes.forEach((wish, number) => {
    /** From each thing that was reached to the wish that would take it. */
    const takers = new Map<number, number>();
    const queue = [number];
    for (let i = 0; i < queue.length; i++) {
      const free = reach(queue[i]!, wishes, candidatesOf, takers, owners, queue);
      if (free === undefined) continue;
      // Each wish on the way hands what it had to the one before it.
      for (let thing: number | undefined = free; thing !== undefined;) {
        const taker: number = takers.get(thing)!;
        const had = things.get(taker);
        owners.set(thing, taker);
        things.set(taker, thing);
        thing = had;
      }
      return;
    }
    const rivals = queue.slice(1).map((rival) => wishes[rival]!);
    without.push({ wish, rivals });
  });
  return without;
}

/** Looks at what fits wish `asking`. Returns a thing that nobody has; else the owners come into the queue. */
function reach<Wish>(
  asking: number,
  wishes: readonly Wish[],
  candidatesOf: (wish: Wish) => Iterable<number>,
  takers: Map<number, number>,
  owners: ReadonlyMap<number, number>,
  queue: number[],
): number | undefined {
  for (const thing of candidatesOf(wishes[asking]!)) {
    if (takers.has(thing)) continue;
    takers.set(thing, asking);
    const owner = owners.get(thing);
    if (owner === undefined) return thing;
    queue.push(owner);
  }
  return undefined;
}
