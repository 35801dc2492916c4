import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import type { Plan } from "./plan.ts";

/** Counts the signs that a change is not what the user meant. With `--strict`, any such doubt rejects the change. */
export class Doubts {
  private readonly context: CommandContext;
  private readonly isStrict: boolean;
  private count = 0;

  constructor(context: CommandContext, isStrict: boolean) {
    this.context = context;
    this.isStrict = isStrict;
  }

  /** Prints a warning, and counts it as a doubt. */
  async warn(text: string): Promise<void> {
    this.count += 1;
    await this.context.note(`warning: ${text}`);
  }

  /** Counts doubts that the caller has printed. */
  add(count: number): void {
    this.count += count;
  }

  /** @throws CommandFailure USAGE with `--strict`, if a doubt was counted or the plan has one */
  check({ skipped, warnings }: Plan): void {
    if (this.isStrict && this.count + warnings.count + skipped.failures + skipped.differences > 0)
      throw rejection("--strict does not allow the problems above; correct them, or run without --strict");
  }
}

/** Returns the error for a change that is rejected before its first write. */
export function rejection(problem: string): CommandFailure {
  return new CommandFailure(ExitCode.USAGE, `nothing written or deleted: ${problem}`);
}
