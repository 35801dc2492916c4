/** A promise was broken. */
export class Violation extends Error {
  override readonly name: string = "Violation";
}

/**
 * What was found to be wrong in a run. It is taken down where it is seen, in the middle of the product's code perhaps,
 * which would take an error for its own; and thrown where the run can end.
 */
export class Violations {
  private readonly found: string[] = [];

  add(text: string): void {
    this.found.push(text);
  }

  /** @throws Violation with the first that was found */
  requireNone(): void {
    if (this.found.length > 0) throw new Violation(this.found[0]);
  }
}
