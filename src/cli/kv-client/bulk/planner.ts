/**
 * This folder changes many keys at once, for import, cp, mv, rollback and range deletion. Start reading at
 * `applyChange`, which runs the first four.
 * A command describes the keys that it wants (`BulkChange`), `Plan` decides what happens to each key, and `StepWriter`
 * applies the result with revision checks. A plan that fits in one transaction is atomic. A larger plan is streamed in
 * batches.
 */
import { KvRefusedError } from "../../../kv/client/errors.ts";
import type { KvSpanOptions } from "../../../kv/client/keys/transaction.ts";
import { KV_ITEM_MAX, KV_OPS_MAX } from "../../../kv/gen/kv.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { Progress } from "../output/progress.ts";
import { printDiffs, printWrites } from "./dry-run.ts";
import { IsolatedWrite, type OwnedRanges } from "./isolated-write.ts";
import { CHANGED, type ExpiryPolicy, Plan, type Step } from "./plan.ts";
import { bytesOf, isConflict, isTooLarge, StepWriter } from "./step-writer.ts";
import { hasCode, type StoreReader } from "./store-reader.ts";
import type { BulkResult } from "./summary.ts";

export interface BulkChange {
  readonly dryRun: boolean;
  /** Set if a dry run prints the old and new values. */
  readonly diff?: boolean | undefined;
  /** The rules for the plan's `put`, `delete` and `copy`. Default: expiring keys are skipped. */
  readonly policy?: ExpiryPolicy;
  /** Set if `review` can reject the change. For a change that needs batches, `describe` then runs twice. */
  readonly plansAhead?: boolean | undefined;
  /** The number of keys to process, if it is known. */
  readonly total?: number;
  /** Set if the change must fit in one transaction. The text is the advice for a change that does not. */
  readonly tooLargeAdvice?: string | undefined;
  /** The advice after a compaction has interrupted the change, if a second run would need the same history. */
  readonly compactedAdvice?: string;
  /** A key range that must not have changed since the plan's revision. See `StepWriter.writeAtomically`. */
  readonly unchanged?: KvSpanOptions | undefined;
  /** Set if a key that another client creates in the meantime is a conflict for an atomic change. */
  readonly owned?: OwnedRanges | undefined;
  /** The maximum number of attempts, if the change's single transaction meets conflicts. Default: 10. */
  readonly attempts?: number;
  /** Returns the revision to plan against. It is called for each attempt. */
  revision(): Promise<number>;
  /** Adds the changes to the plan page by page, and yields the number of keys in each page. */
  describe(plan: Plan): AsyncIterable<number>;
  /**
   * Examines the complete plan before the first write, and throws to reject it. Without `plansAhead`, a plan that needs
   * batches is complete only after its last write, and is examined then.
   */
  review?(plan: Plan): Promise<void>;
  /** Runs after the last write, and may add skipped keys to the plan. */
  verify?(plan: Plan): Promise<void>;
}

/** A transaction with this many writes fits within the default limit of etcd, which a dry run cannot query. */
const ETCD_WRITES_MAX = 124;
const ATTEMPTS = 10;
const KEYS_CHANGED = "another client changed some of the keys; check them, and run the command again";

/** Plans and applies a change, and prints the skipped keys. The caller prints the summary. */
export async function applyChange(
  context: CommandContext,
  reader: StoreReader,
  change: BulkChange,
): Promise<BulkResult> {
  for (let attempt = 0; attempt < (change.attempts ?? ATTEMPTS); attempt++) {
    const plan = new Plan(await change.revision(), change.policy);
    try {
      const result = await new Attempt(context, reader, change, plan).run();
      const mayNotFit = result.dryRun && result.isAtomic && result.written + result.deleted > ETCD_WRITES_MAX;
      if (mayNotFit && (await reader.isGateway()))
        await context.note(
          `this change does not fit in one transaction unless etcd's --max-txn-ops was raised; ${change.tooLargeAdvice ?? "it would not be atomic"}`,
        );
      return result;
    } catch (error) {
      if (!isConflict(error)) throw error;
    }
  }
  throw conflict(KEYS_CHANGED);
}

export function conflict(problem: string): CommandFailure {
  return new CommandFailure(ExitCode.NO, `nothing written: ${problem}`, "CONFLICT");
}

/** Returns the advice for a change that failed after some of its batches were written. */
export function adviceToFinish(error: unknown): string {
  const isLasting =
    hasCode(error, "DENIED") || (error instanceof KvRefusedError && error.code !== "COMPACTED");
  return isLasting
    ? "correct the following error before you run the command again"
    : "run the same command again to finish";
}

/** One attempt to apply a change. It buffers steps while they fit in one transaction, then switches to batches. */
class Attempt {
  private readonly context: CommandContext;
  private readonly reader: StoreReader;
  private readonly change: BulkChange;
  private readonly plan: Plan;
  private readonly writer: StepWriter;
  private readonly held: Step[] = [];
  private readonly printedLines = new Set<string>();
  private progress: Progress | undefined;
  private heldWrites = 0;
  private heldBytes = 0;
  private isAtomic = true;
  private reviewState: "pending" | "accepted" | "rejected" = "pending";
  /** The error with which the review rejected a dry run. It is thrown after the changes have been printed. */
  private dryRunRejection: unknown;

  constructor(context: CommandContext, reader: StoreReader, change: BulkChange, plan: Plan) {
    this.context = context;
    this.reader = reader;
    this.change = change;
    this.plan = plan;
    this.writer = new StepWriter(reader, plan);
  }

  async run(): Promise<BulkResult> {
    const { context, change, plan, writer } = this;
    const { dryRun } = change;
    try {
      await Progress.of(context.io.stderr, "keys processed", (progress) => this.apply(progress));
      if (!dryRun) await change.verify?.(plan);
    } catch (error) {
      await writer.settle();
      if (!isConflict(error) && this.reviewState !== "rejected") await this.printKeys(plan);
      const { written, deleted, transactions } = writer.counts;
      const advice = hasCode(error, "COMPACTED") ? change.compactedAdvice : undefined;
      if (transactions > 0)
        await context.note(
          `at least ${written} written and ${deleted} deleted before the failure; ${advice ?? adviceToFinish(error)}`,
        );
      throw error;
    }
    await this.printKeys(plan);
    await this.review(plan);
    if (this.reviewState === "rejected") throw this.dryRunRejection;
    return {
      ...writer.counts,
      startRevision: plan.revision,
      unchanged: plan.unchanged,
      skipped: plan.skipped,
      warnings: plan.warnings,
      isAtomic: this.isAtomic,
      dryRun,
    };
  }

  private async apply(progress: Progress): Promise<void> {
    const { change, plan } = this;
    this.progress = progress;
    let processed = 0;
    for await (const count of change.describe(plan)) {
      await (this.isAtomic ? this.hold(plan.takeSteps()) : this.stream(plan.takeSteps()));
      processed += count;
      progress.add(count, change.total && Math.min(1, processed / change.total));
    }
    if (this.isAtomic) await this.commitHeld();
    await this.writer.flush();
  }

  private async hold(steps: readonly Step[]): Promise<void> {
    for (const step of steps) {
      this.held.push(step);
      this.heldWrites += step.writes.length;
      this.heldBytes += bytesOf(step);
    }
    if (this.heldWrites > KV_OPS_MAX || this.heldBytes > KV_ITEM_MAX)
      await this.startBatches(`the limits are ${KV_OPS_MAX} writes and ${KV_ITEM_MAX} bytes`);
  }

  private async commitHeld(): Promise<void> {
    const { change, held } = this;
    const { skipped } = this.plan;
    if (skipped.has(CHANGED)) throw conflict(KEYS_CHANGED);
    await this.review(this.plan);
    if (change.dryRun || held.length === 0) return this.stream(held);
    try {
      if (change.unchanged !== undefined) await this.writer.writeAtomically(held, change.unchanged);
      else
        await new IsolatedWrite(this.context, this.reader, this.writer, this.plan, change.owned).apply(held);
    } catch (error) {
      if (!isTooLarge(error) || held.length === 1) throw error;
      await this.startBatches((error as Error).message);
    }
  }

  private async startBatches(limit: string): Promise<void> {
    const { tooLargeAdvice } = this.change;
    if (tooLargeAdvice !== undefined)
      throw new CommandFailure(
        ExitCode.REFUSED,
        `nothing written: the change does not fit in one transaction (${limit}); ${tooLargeAdvice}`,
      );
    if (this.change.plansAhead && this.reviewState === "pending") await this.review(await this.planAhead());
    this.isAtomic = false;
    await this.context.note(
      `this change is not atomic: it needs several transactions, starting after revision ${this.plan.revision}. If it is interrupted, run the same command again.`,
    );
    await this.stream(this.held.splice(0));
  }

  /** Plans the whole change without applying it, and discards the steps. */
  private async planAhead(): Promise<Plan> {
    const plan = new Plan(this.plan.revision, this.change.policy);
    for await (const _ of this.change.describe(plan)) plan.takeSteps();
    return plan;
  }

  private async review(plan: Plan): Promise<void> {
    if (this.change.review === undefined || this.reviewState !== "pending") return;
    await this.progress?.clear();
    await this.printKeys(plan);
    try {
      await this.change.review(plan);
      this.reviewState = "accepted";
    } catch (error) {
      this.reviewState = "rejected";
      if (!this.change.dryRun) throw error;
      this.dryRunRejection = error;
    }
  }

  /** Prints the skipped and doubtful keys, without repeating the lines that the review has printed. */
  private async printKeys({ skipped, warnings }: Plan): Promise<void> {
    const { note, options } = this.context;
    for (const line of [...skipped.lines(options.hex), ...warnings.lines(options.hex)]) {
      if (!this.printedLines.has(line)) await note(line);
      this.printedLines.add(line);
    }
  }

  private stream(steps: readonly Step[]): Promise<void> {
    if (!this.change.dryRun) return this.writer.add(steps);
    this.writer.count(steps);
    const writes = steps.flatMap((step) => step.writes);
    return this.change.diff
      ? printDiffs(this.context, this.reader, writes, this.plan.revision)
      : printWrites(this.context, writes);
  }
}
