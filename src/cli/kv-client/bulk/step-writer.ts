import { isForbidden } from "../../../kv/client/calls/try-failure.ts";
import { KvConditionsError, KvUncertainError } from "../../../kv/client/errors.ts";
import type { KvSpanOptions } from "../../../kv/client/keys/transaction.ts";
import { KV_LEASE_MIN_MS } from "../../../kv/gen/kv.ts";
import { BATCH_BYTES, BATCH_STEPS, CONCURRENT_BATCHES, FAST_BATCH_MS } from "../../policy.ts";
import type { AnyTransaction } from "../txn/statements.ts";
import type { Plan, PlannedWrite, Step } from "./plan.ts";
import type { SkipReason } from "./skipped-keys.ts";
import { hasCode, type StoreReader, spanAround } from "./store-reader.ts";

export interface WriteCounts {
  written: number;
  deleted: number;
  transactions: number;
  /** The revision of the last transaction, or the plan's revision if there was none. */
  revision: number;
}

/** Adds the conditions of a transaction. */
export type Guard = (txn: AnyTransaction) => void;

export function bytesOf({ writes }: Step): number {
  return writes.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0);
}

export function isTooLarge(error: unknown): boolean {
  return hasCode(error, "TOO_LARGE", "OUT_OF_LIMITS");
}

/** Returns true if a check failed, or if the lease of a copied key has expired. */
export function isConflict(error: unknown): boolean {
  return error instanceof KvConditionsError || hasCode(error, "GONE");
}

/** Applies the steps of a plan, in one transaction or in batches. */
export class StepWriter {
  readonly counts: WriteCounts;
  private readonly reader: StoreReader;
  private readonly plan: Plan;
  private readonly running: Promise<void>[] = [];
  private batch: Step[] = [];
  private batchBytes = 0;
  /**
   * The most steps in a batch. It is lowered if the server rejects a batch as too large; etcd's default limit is 128
   * operations.
   */
  private stepsMax = BATCH_STEPS;
  private tooLarge: SkipReason | undefined;
  private concurrency = 1;
  private expectsEmptyRanges = true;

  constructor(reader: StoreReader, plan: Plan) {
    this.reader = reader;
    this.plan = plan;
    this.counts = { written: 0, deleted: 0, transactions: 0, revision: plan.revision };
  }

  /**
   * Applies all steps or none.
   * @param unchanged  a key range that must be as it was at the plan's revision. This condition replaces the checks of
   *   existing keys, and also detects new keys.
   */
  writeAtomically(steps: readonly Step[], unchanged?: KvSpanOptions): Promise<void> {
    return this.commit(steps, (txn) => {
      if (unchanged !== undefined) txn.if(unchanged).isUnchangedSince(this.plan.revision);
      for (const { checks } of steps)
        for (const { key, modRevision } of checks)
          if (unchanged === undefined || modRevision === 0) txn.if(key).hasRevision(modRevision);
    });
  }

  /** Applies all steps or none, with the conditions of `guard` in addition to their own. */
  writeGuarded(steps: readonly Step[], guard: Guard): Promise<void> {
    return this.commit(steps, (txn) => {
      guard(txn);
      for (const { checks } of steps)
        for (const { key, modRevision } of checks) txn.if(key).hasRevision(modRevision);
    });
  }

  /** Queues steps for batches, and resolves when there is room for more. A step whose check fails is skipped. */
  async add(steps: readonly Step[]): Promise<void> {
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

  /** Waits for the batches in progress after a failure, so that the counts are final. */
  async settle(): Promise<void> {
    await Promise.allSettled(this.running);
  }

  count(steps: readonly Step[]): void {
    for (const { writes } of steps)
      for (const { value } of writes) this.counts[value === undefined ? "deleted" : "written"] += 1;
  }

  private async send(concurrency: number): Promise<void> {
    const startMs = performance.now();
    const writing = this.writeBatch(this.batch).then(() => {
      this.concurrency = performance.now() - startMs < FAST_BATCH_MS ? CONCURRENT_BATCHES : 1;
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
    const { skipped } = this.plan;
    if (steps.length === 1) {
      this.tooLarge ??= {
        message: `skipped keys that exceed a limit of the server (${message})`,
        isFailure: true,
      };
      skipped.add(this.tooLarge, steps[0]!.writes[0]!.key);
      return;
    }
    const { failures } = skipped;
    await this.writeHalves(steps);
    if (skipped.failures === failures) this.stepsMax = Math.min(this.stepsMax, Math.ceil(steps.length / 2));
  }

  /**
   * Writes new keys on the condition that their whole range is empty, which is cheaper than a check of each key.
   * Returns false, without writing, if that shortcut does not apply.
   */
  private async writeIntoEmptyRange(steps: readonly Step[]): Promise<boolean> {
    const createsKey = ({ checks }: Step): boolean => checks.length === 1 && checks[0]!.modRevision === 0;
    if (!this.expectsEmptyRanges || !steps.every(createsKey)) return false;
    const span = spanAround(steps.map(({ checks }) => checks[0]!.key));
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
    const checks = steps.flatMap((step) => step.checks);
    const current = await this.reader.lookUp(checks.map(({ key }) => key));
    const failed = new Set(
      checks.filter(({ modRevision }, at) => modRevision !== (current[at]?.modRevision ?? 0)),
    );
    const valid: Step[] = [];
    for (const step of steps) {
      const changed = step.checks.find((check) => failed.has(check));
      if (changed === undefined && steps.length > 1) valid.push(step);
      else this.plan.skipped.add(step.onConflict, (changed ?? step.writes[0]!).key);
    }
    await this.writeHalves(valid);
  }

  private async writeHalves(steps: readonly Step[]): Promise<void> {
    const half = Math.ceil(steps.length / 2);
    await this.writeBatch(steps.slice(0, half));
    await this.writeBatch(steps.slice(half));
  }

  private async commit(steps: readonly Step[], guard: Guard): Promise<void> {
    const { kv } = this.reader;
    const txn: AnyTransaction = kv.txn();
    guard(txn);
    // Deletions come first, because the source of one move can be the target of another.
    const puts: PlannedWrite[] = [];
    for (const { writes } of steps)
      for (const write of writes) {
        if (write.value === undefined) txn.delete(write.key);
        else puts.push(write);
      }
    const granted = new Map<PlannedWrite, string>();
    try {
      await this.grantLeases(puts, granted);
      for (const put of puts) {
        const lease = put.lease && (put.lease.id ?? granted.get(put)!);
        txn.put(put.key, put.value!, lease === undefined ? {} : { lease });
      }
      const { revision } = await txn.commit();
      this.count(steps);
      this.counts.transactions += 1;
      this.counts.revision = Math.max(this.counts.revision, revision);
    } catch (error) {
      // Revoke the new leases only if the transaction certainly failed. Otherwise, revoking could delete keys that it
      // wrote.
      if (!(error instanceof KvUncertainError))
        await Promise.allSettled(Array.from(granted.values(), (id) => kv.leases.revoke(id)));
      throw error;
    }
  }

  /** Grants a new lease, with the source's remaining TTL, for each put whose lease has no id. */
  private async grantLeases(
    puts: readonly PlannedWrite[],
    granted: Map<PlannedWrite, string>,
  ): Promise<void> {
    const grants = puts
      .filter(({ lease }) => lease !== undefined && lease.id === undefined)
      .map(async (put) => {
        const ttlMs = Math.max(KV_LEASE_MIN_MS, put.lease!.leftMs);
        const { id } = await this.reader.kv.leases.grant(ttlMs, { keepAlive: false, endsWithKeys: true });
        granted.set(put, id);
      });
    for (const result of await Promise.allSettled(grants))
      if (result.status === "rejected") throw result.reason;
  }
}
