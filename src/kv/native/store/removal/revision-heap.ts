/** A binary min-heap of revisions. Sorting as many revisions at once would block the event loop. */
export class RevisionHeap {
  private readonly nodes: number[] = [];

  get size(): number {
    return this.nodes.length;
  }

  /** The lowest revision, or undefined if the heap is empty. */
  get lowest(): number | undefined {
    return this.nodes[0];
  }

  add(revision: number): void {
    const { nodes } = this;
    let at = nodes.length;
    while (at > 0) {
      const parent = (at - 1) >>> 1;
      if (nodes[parent]! <= revision) break;
      nodes[at] = nodes[parent]!;
      at = parent;
    }
    nodes[at] = revision;
  }

  /** Removes the lowest revision, and returns it. The heap must not be empty. */
  take(): number {
    const { nodes } = this;
    const lowest = nodes[0]!;
    const last = nodes.pop()!;
    if (nodes.length === 0) return lowest;
    let at = 0;
    for (let child = 1; child < nodes.length; child = 2 * at + 1) {
      if (child + 1 < nodes.length && nodes[child + 1]! < nodes[child]!) child += 1;
      if (last <= nodes[child]!) break;
      nodes[at] = nodes[child]!;
      at = child;
    }
    nodes[at] = last;
    return lowest;
  }
}
