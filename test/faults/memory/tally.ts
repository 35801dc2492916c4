/** Counts the outcomes of many calls. */
export class Tally {
  private readonly counts = new Map<string, number>();

  add(outcome: string, count: number = 1): void {
    this.counts.set(outcome, this.countOf(outcome) + count);
  }

  countOf(outcome: string): number {
    return this.counts.get(outcome) ?? 0;
  }

  /** Counts `success` if the work succeeds, and otherwise the code of its error. Never rejects. */
  async record(success: string, work: Promise<unknown>): Promise<void> {
    try {
      await work;
      this.add(success);
    } catch (error) {
      const { code, name } = error as { code?: unknown; name: string };
      this.add(typeof code === "string" ? code : name);
    }
  }

  toString(): string {
    return [...this.counts].map(([outcome, count]) => `${count} ${outcome}`).join(", ") || "nothing finished";
  }
}
