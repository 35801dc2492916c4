/**
 * This folder changes many keys at once: it imports, copies, moves, rolls back and deletes them. Start reading at
 * `applyChange`, which takes a change through three stages:
 *
 * 1. Plan. The `Change` reads its input and the store once, and adds steps and findings to a `Plan`. The marks come last.
 * 2. Check. A finding with the effect "refused" stops the change. Nothing has been written by then.
 * 3. Apply. A plan that fits in one transaction is atomic, and a larger one is written in batches.
 *
 * `changes/` has the kinds of change. They use `reading/`, `files/` and `checks/`, and are followed by `marks/` and `writing/`.
 * The results and errors are data. `kv_client` and the HTTP API turn them into text.
 */
import type { KvSpanOptions, KvTransaction } from "../client/keys/transaction.ts";
import { KV_ITEM_MAX, KV_OPS_MAX } from "../gen/kv.ts";
import { BulkError, requireNoRefusal } from "./base/errors.ts";
import type { Findings } from "./base/findings.ts";
import type { MarkRules } from "./marks/mark-plan.ts";
import type { StoreReader } from "./reading/store-reader.ts";
import { IsolatedWrite, type OwnedRanges } from "./writing/isolated-write.ts";
import { Plan, type WriteCounts } from "./writing/plan.ts";
import { isConflict, isTooLarge, StepWriter } from "./writing/step-writer.ts";

/** A wanted state of some keys. `Import`, `Rollback` and `Copy` implement it. */
export interface Change {
  readonly reader: StoreReader;
  /** Whether the change may use several transactions if it does not fit in one. */
  readonly allowsBatches: boolean;
  /** Whether the change is planned again if its single transaction meets a conflict. */
  readonly isRetried: boolean;
  /** Key ranges that must not change between the plan's revision and the first write. See `StepWriter.writeAtomically`. */
  readonly unchanged?: readonly KvSpanOptions[] | undefined;
  /** Set if a key that another client creates in the meantime is a conflict for an atomic change. */
  readonly owned?: OwnedRanges | undefined;
  readonly markRules: MarkRules;
  /** Starts the transactions, if they need a session of their own. */
  readonly txn?: (() => KvTransaction) | undefined;
  /** Returns the revision to plan against. It is called for each attempt. */
  start(): Promise<number>;
  /** Fills the plan page by page, and yields the number of keys in each page. */
  describe(plan: Plan): AsyncIterable<number>;
  /** Runs when the plan has its marks, and may add findings. */
  review?(plan: Plan): Promise<void>;
  /** Runs after the last write, and may add findings. */
  verify?(plan: Plan): Promise<void>;
}

export interface ChangeObserver {
  /** Reports further keys that have been planned. */
  onPlanned?(keys: number): void;
  /** Reports that the change is not atomic, before its first batch. */
  onBatches?(startRevision: number): Promise<void>;
  /** Reports further steps that have been sent, and the share of the plan that is done. */
  onApplied?(steps: number, share: number): void;
}

export interface ChangeResult extends Readonly<Pick<WriteCounts, "written" | "deleted">> {
  readonly unchanged: number;
  readonly findings: Findings;
  readonly isAtomic: boolean;
  readonly transactions: number;
  /** The revision against which the change was planned. */
  readonly startRevision: number;
  /** The revision of the last transaction, or `startRevision` if there was none. */
  readonly revision: number;
}

const ATTEMPTS = 10;

/**
 * Plans, checks and applies a change.
 * @throws BulkError, or the client's error if nothing was written
 */
export async function applyChange(change: Change, observer: ChangeObserver = {}): Promise<ChangeResult> {
  for (let attempt = 1; ; attempt++) {
    await using plan = await planChange(change, observer);
    checkPlan(plan);
    try {
      return await applyPlan(change, plan, observer);
    } catch (error) {
      if (!isConflict(error)) throw error;
      if (!change.isRetried || attempt === ATTEMPTS)
        throw new BulkError({ code: "conflict", findings: plan.findings });
    }
  }
}

/** Plans a change without writing anything. The caller must dispose of the plan. */
export async function planChange(change: Change, observer: ChangeObserver = {}): Promise<Plan> {
  await using cleanUp = new AsyncDisposableStack();
  const plan = cleanUp.use(new Plan(change.reader, await change.start(), change.markRules));
  const requireRoom = (): void => {
    if (!change.allowsBatches && !plan.fitsOneTransaction)
      throw needsBatches(`the limits are ${KV_OPS_MAX} writes and ${KV_ITEM_MAX} bytes`);
  };
  for await (const keys of change.describe(plan)) {
    requireRoom();
    await plan.steps.spill();
    await plan.marks.readAhead();
    observer.onPlanned?.(keys);
  }
  await plan.addMarks();
  requireRoom();
  await change.review?.(plan);
  cleanUp.move();
  return plan;
}

/** @throws BulkError if the plan must not be applied */
export function checkPlan({ findings, fitsOneTransaction }: Plan): void {
  requireNoRefusal(findings);
  if (fitsOneTransaction && findings.has("changed")) throw new BulkError({ code: "conflict", findings });
}

/** Returns the result that a plan would have if no other client interfered. */
export function expectedResult(plan: Plan): ChangeResult {
  const { counts, unchanged, findings, revision, fitsOneTransaction: isAtomic } = plan;
  return { ...counts, unchanged, findings, isAtomic, transactions: 0, startRevision: revision, revision };
}

/** Applies a plan that has been checked. */
export async function applyPlan(
  change: Change,
  plan: Plan,
  observer: ChangeObserver = {},
): Promise<ChangeResult> {
  const writer = new StepWriter(change.reader, plan, change.txn);
  try {
    const isAtomic = plan.fitsOneTransaction && (await writeAtomically(change, plan, writer));
    if (!isAtomic && change.unchanged !== undefined) await writer.requireUnchanged(change.unchanged);
    if (!isAtomic) await writeBatches(plan, writer, observer);
    // A key whose step was skipped may still need a mark that these edits remove.
    if (writer.counts.total === plan.counts.total) await writer.writeLooseMarks();
    await change.verify?.(plan);
    const { counts, transactions, revision } = writer;
    return { ...expectedResult(plan), ...counts, isAtomic, transactions, revision };
  } catch (cause) {
    await writer.settle();
    if (writer.transactions === 0) throw cause;
    throw new BulkError({ code: "interrupted", findings: plan.findings, ...writer.counts, cause });
  }
}

/** Returns false, without writing, if the server's limits require batches. */
async function writeAtomically(change: Change, plan: Plan, writer: StepWriter): Promise<boolean> {
  const steps = (await Array.fromAsync(plan.pages())).flat();
  if (steps.length === 0) return true;
  try {
    if (change.unchanged !== undefined) await writer.writeAtomically(steps, change.unchanged);
    else await new IsolatedWrite(change.reader, writer, plan, change.owned).apply(steps);
    return true;
  } catch (error) {
    if (!isTooLarge(error) || steps.length === 1) throw error;
    if (await plan.detachIdleMarks()) return writeAtomically(change, plan, writer);
    if (!change.allowsBatches) throw needsBatches((error as Error).message);
    return false;
  }
}

async function writeBatches(plan: Plan, writer: StepWriter, observer: ChangeObserver): Promise<void> {
  plan.marks.attachIdleEdits();
  await observer.onBatches?.(plan.revision);
  for await (const steps of plan.pages()) {
    await writer.add(steps);
    observer.onApplied?.(steps.length, writer.counts.total / plan.counts.total);
  }
  await writer.flush();
}

function needsBatches(limit: string): BulkError {
  return new BulkError({ code: "needsBatches", limit });
}
