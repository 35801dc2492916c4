import { shellCommand } from "../../../base/shell-command.ts";
import type { ChangeResult } from "../../../kv/bulk/change.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { render, type Views } from "../output/output-format.ts";
import type { DryRunOptions } from "./dry-run.ts";
import { requireComplete } from "./findings-text.ts";

export interface ExcludeOptions {
  readonly exclude?: readonly string[];
  /** Patterns that need not match any key. */
  readonly excludeOptional?: readonly string[];
}

export function statusOf({ findings }: ChangeResult): "OK" | "INCOMPLETE" {
  return findings.total("failed") === 0 ? "OK" : "INCOMPLETE";
}

/**
 * Returns a bulk command's counts of written, unchanged and deleted keys, in each output format.
 * @param fields  additional fields for `--output json`
 */
export function countViews(
  result: ChangeResult,
  { dryRun = false }: DryRunOptions,
  fields: object = {},
): Views {
  const { written, unchanged, deleted, findings } = result;
  const status = statusOf(result);
  const leftOut = findings.total("skipped", "failed");
  return {
    simple: () =>
      dryRun
        ? `dry run: ${written} would be written, ${unchanged} unchanged, ${deleted} would be deleted\n`
        : `${status} ${written} written, ${unchanged} unchanged, ${deleted} deleted\n`,
    json: () => ({ status, written, unchanged, deleted, leftOut, dryRun, ...fields }),
    table: () => ({
      titles: [">WRITTEN", ">UNCHANGED", ">DELETED"],
      rows: [[written, unchanged, deleted].map(String)],
    }),
  };
}

/** Returns the fields of `--output json` with which a script can reverse a change. */
export function reversalFields({ transactions, revision, startRevision, isAtomic }: ChangeResult): object {
  // Without a write, the latest revision belongs to another client, and a script must not undo it.
  return { revision: transactions > 0 ? revision : null, startRevision, atomic: isAtomic };
}

/** The keys that a command may have changed, as the user has named them. */
export interface ChangedKeys extends ExcludeOptions {
  readonly key?: string | undefined;
  readonly prefix?: string | undefined;
  readonly wholeStore?: boolean | undefined;
  readonly hex: boolean;
}

/**
 * Returns the advice for reversing a change that has written keys.
 * @param replacedExpiring  whether the change may have replaced values that had a lease
 */
export function reversalAdvice(
  { isAtomic, revision, startRevision }: ChangeResult,
  { key, prefix, wholeStore, exclude = [], excludeOptional = [], hex }: ChangedKeys,
  replacedExpiring: boolean = false,
): string {
  const purpose = `to reverse the writes of this run${replacedExpiring ? " (which does not restore values that had a lease)" : ""}`;
  // The reversal of one transaction may need several, because it writes the old values. If it fits, it is still atomic.
  const target = isAtomic ? ["--undo", `${revision}`, "--batches"] : ["--to", `${startRevision}`];
  // Scripts read the options from here, up to the semicolon.
  const advice = `${purpose}, roll the same keys back with ${target.join(" ")}`;
  // An undo never overwrites a later write. The range of --to can also hold keys that other clients have changed since.
  const caution = "that also discards their later changes";
  if (!isAtomic && key === undefined && !prefix && !wholeStore) return `${advice}; ${caution}`;
  const words = ["kv_client", "rollback"];
  if (hex) words.push("--hex");
  if (prefix) words.push(`--prefix=${prefix}`);
  else if (wholeStore) words.push("--whole-store");
  words.push(...[...exclude, ...excludeOptional].map((pattern) => `--exclude-optional=${pattern}`));
  words.push(...target);
  if (!isAtomic) words.push("--dry-run");
  if (key !== undefined) words.push("--", key);
  return `${advice}; ${isAtomic ? "run" : `${caution}, so check it first`}: ${shellCommand(words)}`;
}

/** @throws CommandFailure after printing, if part of the job was not done, or if `--exit-code` found a difference */
export async function printSummary(
  { io, options }: CommandContext,
  { written, deleted, findings }: ChangeResult,
  { dryRun, exitCode }: DryRunOptions,
  views: Views,
): Promise<void> {
  if (!dryRun) io.stdout.reportWrite();
  await io.stdout.write(await render(options.output, views));
  requireComplete(findings);
  if (exitCode && written + deleted > 0)
    throw new CommandFailure(ExitCode.NO, "the store differs from the wanted state", "DIFFERENT");
}
