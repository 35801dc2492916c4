import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { quoteData } from "../data-text.ts";
import { type Exclusions, UNMATCHED } from "../import-export/exclusions.ts";
import { ENDS_IN_NAME } from "./key-prefix.ts";
import type { Plan } from "./plan.ts";

export interface StrictOptions {
  readonly strict?: boolean;
}

/** Counts the signs that a change is not what the user meant. With `--strict`, any such doubt rejects the change. */
export class Doubts {
  private readonly context: CommandContext;
  private readonly options: StrictOptions;
  private count = 0;

  constructor(context: CommandContext, options: StrictOptions) {
    this.context = context;
    this.options = options;
  }

  /** Prints a warning, and counts it as a doubt. */
  async warn(text: string): Promise<void> {
    this.count += 1;
    await this.context.note(`warning: ${text}`);
  }

  /**
   * Warns if a prefix does not end with a separator.
   * @param action  the subject of the warning, such as "the rollback"
   */
  async checkSeparator(prefix: string, action: string): Promise<void> {
    if (!ENDS_IN_NAME.test(prefix)) return;
    const quote = (text: string): string => quoteData(Buffer.from(text), false);
    await this.warn(
      `the prefix ${quote(prefix)} does not end with a separator, so ${action} can also reach keys such as ${quote(`${prefix}-old/a`)}`,
    );
  }

  /** Counts doubts that the caller has printed. */
  add(count: number): void {
    this.count += count;
  }

  /** @throws CommandFailure USAGE with `--strict`, if a doubt was counted, or the plan or a pattern has one */
  check({ skipped, warnings }: Plan, exclusions: Exclusions): void {
    if (!this.options.strict) return;
    if (exclusions.hasUnmatched) throw rejection(UNMATCHED);
    if (this.count + warnings.count + skipped.failures + skipped.differences > 0)
      throw rejection("--strict does not allow the problems above; correct them, or run without --strict");
  }
}

/** Returns the error for a change that is rejected before its first write. */
export function rejection(problem: string): CommandFailure {
  return new CommandFailure(ExitCode.USAGE, `nothing written or deleted: ${problem}`);
}
