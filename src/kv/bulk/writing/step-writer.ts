import { hasCode, isForbidden } from "../../client/calls/try-failure.ts";
import { KvConditionsError, KvUncertainError } from "../../client/errors.ts";
import type { KvSpanOptions, KvTransaction } from "../../client/keys/transaction.ts";
import { KV_LEASE_MIN_MS } from "../../gen/kv.ts";
import { processClock } from "../../platform/process-clock.ts";
import { spanAround } from "../base/key-prefix.ts";
import { BATCH_BYTES, BATCH_STEPS, CONCURRENT_BATCHES, FAST_BATCH_MS } from "../base/policy.ts";
import { bytesOf, checksOf, type Step } from "../base/steps.ts";
import type { MarkEdit } from "../marks/mark-plan.ts";
import { addMarkWrites, MarkWriter } from "../marks/mark-writer.ts";
import type { StoreReader } from "../reading/store-reader.ts";
import { type Plan, WriteCounts } from "./plan.ts";

/** Adds the conditions of a transaction. */
export type Guard = (txn: KvTransaction) => void;

export function isTooLarge(error: unknown): boolean {
  return hasCode(error, "TOO_LARGE", "OUT_OF_LIMITS");
}

/** Returns true if a check failed, or if the lease of a copied key has expired. */
export function isConflict(error: unknown): boolean {
  return error instanceof KvConditionsError || hasCode(error, "GONE");
}

/** Adds the revision checks of steps to a transaction. */
function addChecks(txn: KvTransaction, steps: readonly Step[]): void {
  for (const step of steps)
    for (const { key, modRevision } of checksOf(step)) txn.if(key).hasRevision(modRevision);
}

/**
 * Adds the writes of steps to a transaction. Deletions come first, because the source of one move can be the target of
 * another.
 * @param granted  the new lease of each step that needs one
 */
function addWrites(txn: KvTransaction, steps: readonly Step[], granted: ReadonlyMap<Step, string>): void {
  for (const { key, value, source } of steps) {
    if (value === undefined) txn.delete(key);
    if (source?.isMoved) txn.delete(source.key);
  }
  for (const step of steps) {
    const lease = step.lease && (step.lease.id ?? granted.get(step));
    if (step.value !== undefined) txn.put(step.key, step.value, lease === undefined ? {} : { lease });
  }
}

/** Applies the steps of a plan, in one transaction or in batches. */
export class StepWriter {
  readonly counts: WriteCounts = new WriteCounts();
  transactions = 0;
  /** The revision of the last transaction, or the plan's revision if there was none. */
  revision: number;
  private readonly reader: StoreReader;
  private readonly plan: Plan;
  private readonly txn: () => KvTransaction;
  private readonly marks: MarkWriter;
  /** The edits of marks that belong to no step, and are still to be written. */
  private loose: readonly MarkEdit[];
  private isInBatches = false;
  private readonly running: Promise<void>[] = [];
  private batch: Step[] = [];
  private batchBytes = 0;
  /**
   * The most steps in a batch. It is lowered if the server rejects a batch as too large; etcd's default limit is 128
   * operations.
   */
  private stepsMax = BATCH_STEPS;
  private concurrency = 1;
  private expectsEmptyRanges = true;

  constructor(reader: StoreReader, plan: Plan, txn: () => KvTransaction = () => reader.kv.txn()) {
    this.reader = reader;
    this.txn = txn;
    this.marks = new MarkWriter(plan.marks);
    this.loose = plan.marks.loose;
    this.plan = plan;
    this.revision = plan.revision;
  }

  /**
   * Applies all steps or none.
   * @param unchanged  key ranges that must be as they were at the plan's revision. This condition replaces the checks of
   *   existing keys, and also detects new keys.
   */
  writeAtomically(steps: readonly Step[], unchanged?: readonly KvSpanOptions[]): Promise<void> {
    return this.commit(steps, (txn) => {
      if (!unchanged?.length) return addChecks(txn, steps);
      for (const span of unchanged) txn.if(span).isUnchangedSince(this.plan.revision);
      for (const { key, modRevision } of steps) if (modRevision === 0) txn.if(key).hasRevision(0);
    });
  }

  /** @throws KvConditionsError unless the key ranges are as they were at the plan's revision */
  async requireUnchanged(spans: readonly KvSpanOptions[]): Promise<void> {
    const txn = this.reader.kv.txn();
    for (const span of spans) txn.if(span).isUnchangedSince(this.plan.revision);
    await txn.commit();
  }

  /** Applies all steps or none, with the conditions of `guard` in addition to their own. */
  writeGuarded(steps: readonly Step[], guard: Guard): Promise<void> {
    return this.commit(steps, (txn) => {
      guard(txn);
      addChecks(txn, steps);
    });
  }

  /** Queues steps for batches, and resolves when there is room for more. A step whose check fails is skipped. */
  async add(steps: readonly Step[]): Promise<void> {
    this.isInBatches = true;
    for (const step of steps) {
      this.batch.push(step);
      this.batchBytes += bytesOf(step);
      if (this.batch.length >= this.stepsMax || this.batchBytes >= BATCH_BYTES)
        await this.send(this.concurrency);
    }
  }

  /** Resolves when all queued steps are applied or skipped. */
  flush(): Promise<void> {
    return this.send(1);
  }

  /** Writes the edits that no transaction has included. They change no type, so they do not count as a write. */
  async writeLooseMarks(edits: readonly MarkEdit[] = this.loose): Promise<void> {
    try {
      if (edits.length > 0) await this.transact([], edits, () => {});
    } catch (error) {
      if (!isTooLarge(error) || edits.length === 1) throw error;
      await this.writeLooseMarks(edits.slice(0, edits.length >> 1));
      await this.writeLooseMarks(edits.slice(edits.length >> 1));
    }
  }

  /** Waits for the batches in progress after a failure, so that the counts are final. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.running);
  }

  private async send(concurrency: number): Promise<void> {
    const startMs = processClock.nowMs();
    const writing = this.writeBatch(this.batch).then(() => {
      this.concurrency = processClock.nowMs() - startMs < FAST_BATCH_MS ? CONCURRENT_BATCHES : 1;
    });
    writing.catch(() => {});
    this.running.push(writing);
    this.batch = [];
    this.batchBytes = 0;
    while (this.running.length >= concurrency) await this.running.shift();
  }

  private async writeBatch(steps: readonly Step[]): Promise<void> {
    if (steps.length === 0) return;
    try {
      if (!(await this.writeIntoEmptyRange(steps))) await this.writeAtomically(steps);
    } catch (error) {
      if (isConflict(error)) return this.resolveConflict(steps);
      if (!isTooLarge(error)) throw error;
      await this.splitTooLarge(steps, error as Error);
    }
  }

  /**
   * Retries a batch that was rejected as too large in two halves, or skips it if it is a single step. Later batches are
   * made smaller only if the cause was the batch's size, and not one oversized value.
   */
  private async splitTooLarge(steps: readonly Step[], { message }: Error): Promise<void> {
    const { findings } = this.plan;
    if (steps.length === 1) return findings.add("tooLarge", steps[0]!.key, message);
    const oversized = findings.countOf("tooLarge");
    await this.writeHalves(steps);
    if (findings.countOf("tooLarge") === oversized)
      this.stepsMax = Math.min(this.stepsMax, Math.ceil(steps.length / 2));
  }

  /**
   * Writes new keys on the condition that their whole range is empty, which is cheaper than a check of each key.
   * Returns false, without writing, if that shortcut does not apply.
   */
  private async writeIntoEmptyRange(steps: readonly Step[]): Promise<boolean> {
    const createsKey = ({ modRevision, source }: Step): boolean => modRevision === 0 && source === undefined;
    if (!this.expectsEmptyRanges || !steps.every(createsKey)) return false;
    const span = spanAround(steps.map(({ key }) => key));
    try {
      await this.commit(steps, (txn) => txn.if(span).isEmpty());
      return true;
    } catch (error) {
      if (!isConflict(error) && !isForbidden(error)) throw error;
      this.expectsEmptyRanges = false;
      return false;
    }
  }

  /**
   * Handles a batch that had a conflict: skips the steps whose keys have changed, and retries the rest in halves, so
   * that the retries end even if keys keep changing.
   */
  private async resolveConflict(steps: readonly Step[]): Promise<void> {
    const checksByStep = steps.map(checksOf);
    const checks = checksByStep.flat();
    const current = await this.reader.lookUp(checks.map(({ key }) => key));
    const failed = new Set(
      checks.filter(({ modRevision }, at) => modRevision !== (current[at]?.modRevision ?? 0)),
    );
    const valid: Step[] = [];
    for (const [at, step] of steps.entries()) {
      const changed = checksByStep[at]!.find((check) => failed.has(check));
      if (changed === undefined && steps.length > 1) valid.push(step);
      else this.plan.findings.add(step.mayYield ? "newerThanInput" : "changed", (changed ?? step).key);
    }
    await this.writeHalves(valid);
  }

  private async writeHalves(steps: readonly Step[]): Promise<void> {
    const half = Math.ceil(steps.length / 2);
    await this.writeBatch(steps.slice(0, half));
    await this.writeBatch(steps.slice(half));
  }

  private async commit(steps: readonly Step[], guard: Guard): Promise<void> {
    const edits = await this.marks.editsOf(steps);
    // The keys of later batches may still need a mark that a loose edit removes.
    const loose = this.isInBatches ? [] : this.loose;
    let revision: number;
    try {
      revision = await this.transact(steps, [...edits, ...loose], guard);
      if (loose.length > 0) this.loose = [];
    } catch (error) {
      if (loose.length === 0 || !isTooLarge(error)) throw error;
      revision = await this.transact(steps, edits, guard);
    }
    for (const step of steps) this.counts.add(step);
    this.transactions += 1;
    this.revision = Math.max(this.revision, revision);
  }

  /** Commits one transaction, and returns its revision. */
  private async transact(steps: readonly Step[], edits: readonly MarkEdit[], guard: Guard): Promise<number> {
    const { kv } = this.reader;
    const granted = new Map<Step, string>();
    try {
      await this.grantLeases(steps, granted);
      return await this.marks.commit(edits, async (marks) => {
        const txn = this.txn();
        guard(txn);
        addMarkWrites(txn, marks);
        addWrites(txn, steps, granted);
        return (await txn.commit()).revision;
      });
    } catch (error) {
      // Revoke the new leases only if the transaction certainly failed. Otherwise, revoking could delete keys that it
      // wrote.
      if (!(error instanceof KvUncertainError))
        await Promise.allSettled(Array.from(granted.values(), (id) => kv.leases.revoke(id)));
      throw error;
    }
  }

  /** Grants a new lease, with the source's remaining TTL, for each step whose lease has no id. */
  private async grantLeases(steps: readonly Step[], granted: Map<Step, string>): Promise<void> {
    const grants = steps
      .filter(({ lease }) => lease !== undefined && lease.id === undefined)
      .map(async (step) => {
        const ttlMs = Math.max(KV_LEASE_MIN_MS, Math.ceil(step.lease!.endMs - processClock.nowMs()));
        const { id } = await this.reader.kv.leases.grant(ttlMs, { keepAlive: false, endsWithKeys: true });
        granted.set(step, id);
      });
    for (const result of await Promise.allSettled(grants))
      if (result.status === "rejected") throw result.reason;
  }
}
