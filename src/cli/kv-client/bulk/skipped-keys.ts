import type { SkipReason } from "../../../kv/formats/skip-reason.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { quoteData } from "../data-text.ts";

export type { SkipReason };

export const LOCK_KEY: SkipReason = { message: "skipped lock keys", isFailure: false };

const LISTED_MAX = 20;

export function keysText(count: number): string {
  return count === 1 ? "1 key" : `${count} keys`;
}

/** Counts skipped keys by reason, and remembers the first few of each. */
export class SkippedKeys {
  count = 0;
  failures = 0;
  differences = 0;
  private readonly reasons = new Map<SkipReason, { count: number; readonly keys: Buffer[] }>();

  add(reason: SkipReason, key: Uint8Array): void {
    const group = this.reasons.get(reason) ?? { count: 0, keys: [] };
    if (group.count < LISTED_MAX) group.keys.push(Buffer.from(key));
    group.count += 1;
    this.reasons.set(reason, group);
    this.count += 1;
    if (reason.isFailure) this.failures += 1;
    if (reason.leavesDifference) this.differences += 1;
  }

  clear(): void {
    this.reasons.clear();
    this.count = 0;
    this.failures = 0;
    this.differences = 0;
  }

  countOf(reason: SkipReason): number {
    return this.reasons.get(reason)?.count ?? 0;
  }

  has(reason: SkipReason): boolean {
    return this.reasons.has(reason);
  }

  /** Returns a line for each reason, with its keys. */
  lines(isHex: boolean): string[] {
    return [...this.reasons].map(([{ message }, { count, keys }]) => {
      const names = keys.map((key) => quoteData(key, isHex)).join(", ");
      const rest = count > keys.length ? ` and ${count - keys.length} more` : "";
      return `${message}: ${names}${rest}`;
    });
  }

  async print({ note, options }: CommandContext): Promise<void> {
    for (const line of this.lines(options.hex)) await note(line);
  }

  /** @throws CommandFailure INCOMPLETE if a key was skipped that the command should have handled */
  requireComplete(): void {
    if (this.failures === 0) return;
    throw new CommandFailure(
      ExitCode.INCOMPLETE,
      `the result is incomplete: ${keysText(this.failures)} could not be processed; see above`,
    );
  }
}
