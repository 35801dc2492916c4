/** The most underscores that are appended to make a name unique. Further collisions get a number. */
const UNDERSCORES_MAX = 3;

/** Hands out names that differ from each other and from `unsafe`, by appending underscores or a number. */
export class NameSpace {
  private readonly taken: Set<string>;
  private readonly outer: NameSpace | undefined;
  /** How often each name has collided; avoids quadratic work when many names are equal. */
  private readonly changes = new Map<string, number>();

  constructor(unsafe: Iterable<string>, outer?: NameSpace) {
    this.taken = new Set(unsafe);
    this.outer = outer;
  }

  claim(wanted: string): string {
    let changes = this.changes.get(wanted) ?? 0;
    let name = changed(wanted, changes);
    while (this.has(name)) {
      changes += 1;
      name = changed(wanted, changes);
    }
    if (changes > 0) this.changes.set(wanted, changes);
    this.taken.add(name);
    return name;
  }

  /** A scope inside this one, whose names hide none of those outside. */
  inner(): NameSpace {
    return new NameSpace([], this);
  }

  has(name: string): boolean {
    return this.taken.has(name) || this.outer?.has(name) === true;
  }
}

function changed(name: string, changes: number): string {
  return changes <= UNDERSCORES_MAX ? name + "_".repeat(changes) : `${name}_${changes}`;
}
