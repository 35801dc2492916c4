/** A row of deadlines, in which a change or a search takes logarithmic time. */
export class DeadlineTree {
  readonly capacity: number;
  /** Node `n` has the later deadline of the nodes `2n` and `2n + 1`. The row starts at `capacity`. */
  private readonly nodes: number[];

  /** Leaves room for at least as many deadlines again. */
  constructor(deadlinesMs: readonly number[]) {
    this.capacity = 1;
    while (this.capacity < 2 * deadlinesMs.length) this.capacity *= 2;
    this.nodes = new Array<number>(2 * this.capacity).fill(Number.NEGATIVE_INFINITY);
    for (const [position, deadlineMs] of deadlinesMs.entries()) this.set(position, deadlineMs);
  }

  set(position: number, deadlineMs: number): void {
    const { nodes } = this;
    const leaf = this.capacity + position;
    nodes[leaf] = deadlineMs;
    for (let node = leaf >> 1; node > 0; node >>= 1)
      nodes[node] = Math.max(nodes[2 * node]!, nodes[2 * node + 1]!);
  }

  clear(position: number): void {
    this.set(position, Number.NEGATIVE_INFINITY);
  }

  /** Returns the first position whose deadline is `timeMs` or later. */
  firstFrom(timeMs: number): number | undefined {
    const { nodes, capacity } = this;
    if (nodes[1]! < timeMs) return undefined;
    let node = 1;
    while (node < capacity) node = nodes[2 * node]! >= timeMs ? 2 * node : 2 * node + 1;
    return node - capacity;
  }
}
