/**
 * Traverses types that refer to each other. Iterative, since a long chain could overflow the stack; each type
 * is visited once.
 */

/** Returns the successors of a node in a graph. */
export type Next<Node> = (node: Node) => readonly Node[];

/**
 * All nodes reachable from `roots`, each after its successors, except within cycles.
 *
 * @param onCycle  called for each back edge, with the path from a root and the index of the edge's target in
 *   that path
 */
export function depthFirst<Node>(
  roots: Iterable<Node>,
  next: Next<Node>,
  onCycle: (path: readonly Node[], at: number) => void = () => {},
): Set<Node> {
  const done = new Set<Node>();
  const path: Node[] = [];
  const places = new Map<Node, number>();
  const waiting: Iterator<Node>[] = [roots[Symbol.iterator]()];
  for (let from = waiting.at(-1); from !== undefined; from = waiting.at(-1)) {
    const { value: node, done: isLast } = from.next();
    if (isLast === true) {
      waiting.pop();
      const finished = path.pop();
      if (finished === undefined) break;
      places.delete(finished);
      done.add(finished);
      continue;
    }
    const at = places.get(node);
    if (at !== undefined) onCycle(path, at);
    if (at !== undefined || done.has(node)) continue;
    places.set(node, path.length);
    path.push(node);
    waiting.push(next(node)[Symbol.iterator]());
  }
  return done;
}

/** Returns the nodes that are part of a cycle. */
export function onCycles<Node>(nodes: readonly Node[], next: Next<Node>): Set<Node> {
  // Find the strongly connected components with Kosaraju's algorithm: walk the reversed edges, in reverse postorder.
  const order = [...depthFirst(nodes, next)].reverse();
  const back = reversed(order, next);
  const found = new Set<Node>();
  const seen = new Set<Node>();
  for (const root of order) {
    const before: Next<Node> = (node) => back.get(node)!.filter((other) => !seen.has(other));
    const group = seen.has(root) ? new Set<Node>() : depthFirst([root], before);
    for (const node of group) {
      seen.add(node);
      if (group.size > 1 || next(node).includes(node)) found.add(node);
    }
  }
  return found;
}

function reversed<Node>(nodes: readonly Node[], next: Next<Node>): Map<Node, Node[]> {
  const back = new Map<Node, Node[]>(nodes.map((node) => [node, []]));
  for (const node of nodes) {
    for (const other of next(node)) back.get(other)!.push(node);
  }
  return back;
}
