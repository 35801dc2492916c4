/** The strings from `start` up to, but not including, `end`. */
export interface Interval {
  readonly start: string;
  readonly end: string;
}

interface TreeNode<Value> extends Interval {
  readonly value: Value;
  left: Tree<Value>;
  right: Tree<Value>;
  height: number;
  /** The highest end in this subtree. */
  maxEnd: string;
}

type Tree<Value> = TreeNode<Value> | undefined;

/**
 * A map from intervals to values that finds the intervals containing a point. It is an AVL tree ordered by start, in
 * which each node knows the highest end below it. Every operation is logarithmic, per interval found.
 */
export class IntervalTree<Value> {
  private root: Tree<Value>;

  get(interval: Interval): Value | undefined {
    let node = this.root;
    while (node !== undefined) {
      const order = compare(interval, node);
      if (order === 0) return node.value;
      node = order < 0 ? node.left : node.right;
    }
    return undefined;
  }

  /** Adds an interval, which must not be in the tree yet. */
  add({ start, end }: Interval, value: Value): void {
    this.root = insert(this.root, {
      start,
      end,
      value,
      left: undefined,
      right: undefined,
      height: 1,
      maxEnd: end,
    });
  }

  delete(interval: Interval): void {
    this.root = remove(this.root, interval);
  }

  /** Returns the values of the intervals that contain `point`. */
  containing(point: string): Value[] {
    const values: Value[] = [];
    collect(this.root, point, values);
    return values;
  }
}

function compare(a: Interval, b: Interval): number {
  if (a.start !== b.start) return a.start < b.start ? -1 : 1;
  if (a.end !== b.end) return a.end < b.end ? -1 : 1;
  return 0;
}

function collect<Value>(node: Tree<Value>, point: string, values: Value[]): void {
  if (node === undefined || node.maxEnd <= point) return;
  collect(node.left, point, values);
  if (point < node.start) return;
  if (point < node.end) values.push(node.value);
  collect(node.right, point, values);
}

function insert<Value>(node: Tree<Value>, added: TreeNode<Value>): TreeNode<Value> {
  if (node === undefined) return added;
  if (compare(added, node) < 0) node.left = insert(node.left, added);
  else node.right = insert(node.right, added);
  return rebalance(node);
}

function remove<Value>(node: Tree<Value>, interval: Interval): Tree<Value> {
  if (node === undefined) return undefined;
  const order = compare(interval, node);
  if (order === 0) return withoutRoot(node);
  if (order < 0) node.left = remove(node.left, interval);
  else node.right = remove(node.right, interval);
  return rebalance(node);
}

function withoutRoot<Value>({ left, right }: TreeNode<Value>): Tree<Value> {
  if (left === undefined || right === undefined) return left ?? right;
  let successor = right;
  while (successor.left !== undefined) successor = successor.left;
  successor.right = remove(right, successor);
  successor.left = left;
  return rebalance(successor);
}

function rebalance<Value>(node: TreeNode<Value>): TreeNode<Value> {
  const tilt = tiltOf(node);
  if (tilt > 1) {
    if (tiltOf(node.left!) < 0) node.left = rotateLeft(node.left!);
    return rotateRight(node);
  }
  if (tilt < -1) {
    if (tiltOf(node.right!) > 0) node.right = rotateRight(node.right!);
    return rotateLeft(node);
  }
  return update(node);
}

/** How much higher the left subtree is than the right one. */
function tiltOf<Value>({ left, right }: TreeNode<Value>): number {
  return (left?.height ?? 0) - (right?.height ?? 0);
}

function rotateLeft<Value>(node: TreeNode<Value>): TreeNode<Value> {
  const top = node.right!;
  node.right = top.left;
  top.left = update(node);
  return update(top);
}

function rotateRight<Value>(node: TreeNode<Value>): TreeNode<Value> {
  const top = node.left!;
  node.left = top.right;
  top.right = update(node);
  return update(top);
}

function update<Value>(node: TreeNode<Value>): TreeNode<Value> {
  const { left, right } = node;
  node.height = 1 + Math.max(left?.height ?? 0, right?.height ?? 0);
  node.maxEnd = node.end;
  if (left !== undefined && left.maxEnd > node.maxEnd) node.maxEnd = left.maxEnd;
  if (right !== undefined && right.maxEnd > node.maxEnd) node.maxEnd = right.maxEnd;
  return node;
}
