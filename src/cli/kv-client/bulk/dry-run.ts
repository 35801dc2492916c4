import type { Write } from "../../../kv/bulk/base/steps.ts";
import type { StoreReader } from "../../../kv/bulk/reading/store-reader.ts";
import type { Plan } from "../../../kv/bulk/writing/plan.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, jsonData } from "../data-text.ts";

export interface DryRunOptions {
  readonly dryRun?: boolean;
  /** Whether to print the old and new values. */
  readonly diff?: boolean;
  /** Whether to fail if a key differs from the wanted state. */
  readonly exitCode?: boolean;
}

/** A diff reads this many keys at a time, so that large values do not fill the memory. */
const DIFF_PAGE_KEYS = 32;

/** @throws CommandFailure USAGE if an option of a dry run is given for a real run */
export function checkDryRunOptions({ dryRun, diff, exitCode }: DryRunOptions): void {
  if (!dryRun && (diff || exitCode))
    throw new CommandFailure(ExitCode.USAGE, `${diff ? "--diff" : "--exit-code"} needs --dry-run`);
}

/** Prints a line for each planned write. */
export async function printWrites(
  { io, options }: CommandContext,
  writes: readonly Write<unknown>[],
): Promise<void> {
  const lines = writes.map((write) =>
    options.output === "json"
      ? JSON.stringify({ change: kindOf(write), ...jsonData("key", write.key, options.hex) })
      : `${kindOf(write)}\t${formatData(write.key, options.hex)}`,
  );
  if (lines.length > 0) await io.stdout.write(`${lines.join("\n")}\n`);
}

/** Prints the difference between each planned write and the key's value at the plan's revision. */
export async function printDiffs(
  { io: { stdout }, options: { hex, output } }: CommandContext,
  reader: StoreReader,
  writes: readonly Write[],
  { revision, marks }: Plan,
): Promise<void> {
  const { differenceJson, unifiedDiff, withTypes } = await import("../output/unified-diff.ts");
  for (let first = 0; first < writes.length; first += DIFF_PAGE_KEYS) {
    const page = writes.slice(first, first + DIFF_PAGE_KEYS);
    const keys = page.map(({ key }) => key);
    // Revision 0 is the empty store. In a request, it would mean the latest revision.
    const stored = revision === 0 ? [] : await reader.lookUp(keys, { revision, values: true });
    for (const [at, write] of page.entries()) {
      const { key, value } = write;
      const { before, after } = marks.marksOfValue(key);
      const difference = withTypes({ key, before: stored[at], after: value && { value } }, before, after);
      await stdout.write(
        output === "json"
          ? `${JSON.stringify({ change: kindOf(write), ...differenceJson(difference, hex) })}\n`
          : unifiedDiff(stdout, difference, hex),
      );
    }
  }
}

function kindOf({ value }: Write<unknown>): "put" | "delete" {
  return value === undefined ? "delete" : "put";
}
