import type { CommandContext } from "../command-context.ts";
import { quoteData } from "../data-text.ts";

const NAMED_MAX = 3;

/** What was not moved, by reason. */
export class LeftOut {
  private readonly reasons = new Map<string, { count: number; readonly names: string[] }>();

  get count(): number {
    return [...this.reasons.values()].reduce((sum, { count }) => sum + count, 0);
  }

  add(reason: string, key: Uint8Array): void {
    const found = this.reasons.get(reason) ?? { count: 0, names: [] };
    if (found.count++ < NAMED_MAX) found.names.push(quoteData(key, false));
    this.reasons.set(reason, found);
  }

  async tell({ note }: CommandContext): Promise<void> {
    for (const [reason, { count, names }] of this.reasons)
      await note(
        `left out ${reason}: ${names.join(", ")}${count > NAMED_MAX ? ` and ${count - NAMED_MAX} more` : ""}`,
      );
  }
}
