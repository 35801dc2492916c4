import type { CommandContext } from "../command-context.ts";
import { formatData, jsonData } from "../data-text.ts";
import { render, type Views } from "../output/output-format.ts";
import type { Step } from "./plan.ts";
import type { SkippedKeys } from "./skipped-keys.ts";
import type { WriteCounts } from "./step-writer.ts";

export interface BulkResult extends Readonly<WriteCounts> {
  readonly unchanged: number;
  readonly skipped: SkippedKeys;
  readonly isAtomic: boolean;
  readonly dryRun: boolean;
}

export type Status = "OK" | "INCOMPLETE";

/** Prints a line for each write of a dry run. */
export async function printSteps({ io, options }: CommandContext, steps: readonly Step[]): Promise<void> {
  const lines = steps
    .flatMap(({ writes }) => writes)
    .map(({ key, value }) => {
      const change = value === undefined ? "delete" : "put";
      return options.output === "json"
        ? JSON.stringify({ change, ...jsonData("key", key, options.hex) })
        : `${change}\t${formatData(key, options.hex)}`;
    });
  if (lines.length > 0) await io.stdout.write(`${lines.join("\n")}\n`);
}

export function statusOf({ skipped }: BulkResult): Status {
  return skipped.failures === 0 ? "OK" : "INCOMPLETE";
}

/**
 * Returns a bulk command's counts of written, unchanged and deleted keys, in each output format.
 * @param fields  additional fields for `--output json`
 */
export function countViews(
  result: BulkResult,
  status: Status = statusOf(result),
  fields: object = {},
): Views {
  const { written, unchanged, deleted, skipped, dryRun } = result;
  return {
    simple: () =>
      dryRun
        ? `dry run: ${written} would be written, ${unchanged} unchanged, ${deleted} would be deleted\n`
        : `${status} ${written} written, ${unchanged} unchanged, ${deleted} deleted\n`,
    json: () => ({ status, written, unchanged, deleted, leftOut: skipped.count, dryRun, ...fields }),
    table: () => ({
      titles: [">WRITTEN", ">UNCHANGED", ">DELETED"],
      rows: [[written, unchanged, deleted].map(String)],
    }),
  };
}

/** @throws CommandFailure INCOMPLETE after printing, if part of the job was not done */
export async function printSummary(
  { io, options }: CommandContext,
  result: BulkResult,
  views: Views,
): Promise<void> {
  if (!result.dryRun) io.stdout.reportWrite();
  await io.stdout.write(await render(options.output, views));
  result.skipped.requireComplete();
}
