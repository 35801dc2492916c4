/**
 * This folder prints what `src/kv/bulk` does, for import, export, cp, mv, rollback and range deletion. Start reading at
 * `runChange`.
 */
import { assertPolicy } from "../../../base/assert-policy.ts";
import { CONCURRENT_BATCHES, FAST_BATCH_MS } from "../../../kv/bulk/base/policy.ts";
import { writesOf } from "../../../kv/bulk/base/steps.ts";
import {
  applyChange,
  type Change,
  type ChangeResult,
  checkPlan,
  expectedResult,
  planChange,
} from "../../../kv/bulk/change.ts";
import { DEFAULT_COMMAND_TIMEOUT_MS } from "../../policy.ts";
import type { CommandContext } from "../command-context.ts";
import { Progress } from "../output/progress.ts";
import { type DryRunOptions, printDiffs, printWrites } from "./dry-run.ts";
import { explain, USE_BATCHES } from "./explain.ts";
import { printFindings } from "./findings-text.ts";

/** A transaction with this many writes fits within the default limit of etcd, which a dry run cannot query. */
const ETCD_WRITES_MAX = 124;

assertPolicy(
  CONCURRENT_BATCHES * FAST_BATCH_MS < DEFAULT_COMMAND_TIMEOUT_MS,
  "concurrent batches that share a link finish within the timeout",
);

/**
 * Applies a change or prints its dry run, and prints its findings. The caller prints the summary.
 * @param batchAdvice  the advice if the change may not use batches, but needs them
 */
export async function runChange(
  context: CommandContext,
  change: Change,
  options: DryRunOptions,
  batchAdvice: string = USE_BATCHES,
): Promise<ChangeResult> {
  const running = options.dryRun ? preview(context, change, options, batchAdvice) : apply(context, change);
  const result = await running.catch((error: unknown) => explain(context, error, batchAdvice));
  await printFindings(context, result.findings.all);
  return result;
}

function apply(context: CommandContext, change: Change): Promise<ChangeResult> {
  const { stderr } = context.io;
  return Progress.of(stderr, "keys checked", async (planning) => {
    let applying: Progress | undefined;
    try {
      return await applyChange(change, {
        onPlanned: (keys) => planning.add(keys),
        async onBatches(startRevision) {
          await planning.clear();
          await noteBatches(context, startRevision);
          applying = new Progress(stderr, "keys processed");
        },
        onApplied: (steps, share) => applying?.add(steps, share),
      });
    } finally {
      await applying?.clear();
    }
  });
}

/** Prints the planned writes before the check, so that a refused change can still be examined. */
async function preview(
  context: CommandContext,
  change: Change,
  { diff }: DryRunOptions,
  batchAdvice: string,
): Promise<ChangeResult> {
  await using plan = await Progress.of(context.io.stderr, "keys checked", (progress) =>
    planChange(change, { onPlanned: (keys) => progress.add(keys) }),
  );
  if (diff)
    for await (const steps of plan.pages())
      await printDiffs(context, change.reader, steps.flatMap(writesOf), plan);
  else for await (const steps of plan.steps.pages()) await printWrites(context, steps.flatMap(writesOf));
  checkPlan(plan);
  if (!plan.fitsOneTransaction) await noteBatches(context, plan.revision);
  else if (plan.writes > ETCD_WRITES_MAX && (await change.reader.isGateway()))
    await context.note(
      `this change does not fit in one transaction unless etcd's --max-txn-ops was raised; ${change.allowsBatches ? "it would not be atomic" : batchAdvice}`,
    );
  return expectedResult(plan);
}

function noteBatches({ note }: CommandContext, startRevision: number): Promise<void> {
  return note(
    `this change is not atomic: it needs several transactions, starting after revision ${startRevision}. If it is interrupted, run the same command again.`,
  );
}
