import type { Verdict } from "./verdict.ts";

const OUTCOMES = ["unharmed", "behind", "refused", "crashed", "wrong"] as const;

/** Counts what became of the cases, by the part that was damaged. */
export class DamageTally {
  private readonly counts = new Map<string, number>();

  add({ part, outcome }: Verdict): void {
    const key = `${part} ${outcome}`;
    this.counts.set(key, (this.counts.get(key) ?? 0) + 1);
  }

  count(outcome: Verdict["outcome"]): number {
    return PARTS.reduce((sum, part) => sum + (this.counts.get(`${part} ${outcome}`) ?? 0), 0);
  }

  /** Nothing wrong was said, and nobody ended without a word. */
  get isGood(): boolean {
    return this.count("wrong") + this.count("crashed") === 0;
  }

  get text(): string {
    const line = (cells: readonly unknown[]): string =>
      cells.map((cell) => String(cell).padStart(10)).join("");
    const rows = PARTS.map((part) => [
      part,
      ...OUTCOMES.map((one) => this.counts.get(`${part} ${one}`) ?? 0),
    ]);
    return [["", ...OUTCOMES], ...rows, ["all", ...OUTCOMES.map((one) => this.count(one))]]
      .map(line)
      .join("\n");
  }
}

const PARTS = ["log", "store", "identity", "snapshot"] as const;
