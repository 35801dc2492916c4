import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { SkipReason } from "../bulk/skipped-keys.ts";
import { matches } from "../wildcard.ts";

export const EXCLUDED: SkipReason = { message: "skipped keys that match --exclude", isFailure: false };

/**
 * The patterns of `--exclude`. A pattern matches whole segments of a key, at any depth, and everything below them. So
 * `tmp` matches `tmp`, `a/tmp` and `a/tmp/b`, but not `a/tmp2`.
 */
export class Exclusions {
  private readonly patterns: readonly (readonly string[])[];

  constructor(patterns: readonly string[] = []) {
    if (patterns.includes(""))
      throw new CommandFailure(ExitCode.USAGE, "--exclude needs a pattern that is not empty");
    this.patterns = patterns.map((pattern) => [...`*/${pattern.replace(/^\.?\/|\/$/g, "")}/*`]);
  }

  get isEmpty(): boolean {
    return this.patterns.length === 0;
  }

  has(key: Buffer): boolean {
    if (this.isEmpty) return false;
    const text = [...`/${key}/`];
    return this.patterns.some((pattern) => matches(pattern, text));
  }
}
