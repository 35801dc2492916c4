/**
 * This folder removes compacted history and tombstones from the disk, in the order of the file. Start reading
 * at `HistoryCleaner.step`.
 *
 * A pass lists its records first, so that it reads and writes each page about once. Its first commit moves `gaps_until`
 * to the end of the pass, so that a server can continue from any commit. A key must lose its records oldest first,
 * because a later plan finds a record only through its successor.
 */
import { violated } from "../../../platform/invariant.ts";
import type { CheckpointWriter } from "../checkpoint-writer.ts";
import { keyOfRecord } from "../format/wire-pair.ts";
import { CleaningPlan, type CleaningSources } from "./cleaning-plan.ts";
import type { StepResult, StepTerms } from "./removal-step.ts";

/**
 * Removes the records that compaction has made unreadable: those superseded by a later record of the same key, up to
 * the compacted revision. A pass first lists them, and then removes them oldest first. After a restart, it is planned
 * again.
 *
 * Each commit keeps three rules, on which released servers and clients rely too:
 *
 * - All records that were superseded up to `cleaned` are gone.
 * - A missing record was superseded up to `gapsUntil`, or is a purged deletion.
 * - A key loses its records oldest first.
 */
export class HistoryCleaner {
  private readonly sources: CleaningSources;
  private readonly checkpoints: CheckpointWriter;
  /** The plan of the current pass, and whether that pass has begun to remove records. */
  private pass: { readonly plan: CleaningPlan; isRemoving: boolean } | undefined;

  constructor(sources: CleaningSources, checkpoints: CheckpointWriter) {
    this.sources = sources;
    this.checkpoints = checkpoints;
  }

  /** Whether there is history to remove. Cleaning waits after a snapshot, until its records' size has been counted. */
  get isDue(): boolean {
    return !this.checkpoints.isForeign && this.checkpoints.history.cleaned < this.end;
  }

  get isInPass(): boolean {
    return this.pass !== undefined;
  }

  get memoryBytes(): number {
    return this.pass?.plan.list.memoryBytes ?? 0;
  }

  abandonPass(): void {
    this.pass = undefined;
  }

  /**
   * Continues the plan, or removes a batch of records, atomically and durably. Rejects with StoreDamagedError or
   * CheckpointError.
   */
  async step(terms: StepTerms): Promise<StepResult> {
    this.pass ??= {
      plan: new CleaningPlan(this.sources, this.checkpoints.history, this.end),
      isRemoving: false,
    };
    const { pass } = this;
    let listedBytes = 0;
    if (!pass.isRemoving) {
      listedBytes = await pass.plan.step(terms.scale);
      pass.isRemoving = pass.plan.isComplete;
    }
    return { listedBytes, removedBytes: pass.isRemoving ? await this.removeBatch(pass.plan, terms) : 0 };
  }

  private get end(): number {
    const { history, saved } = this.checkpoints;
    return Math.min(history.compacted, saved.revision);
  }

  private async removeBatch(
    { list, horizon, gaps }: CleaningPlan,
    { scale, mayRemove }: StepTerms,
  ): Promise<number> {
    const { checkpoints } = this;
    const { index } = this.sources;
    const { compacted } = checkpoints.history;
    /** Maps the ref of each key in the batch to the revision of its oldest record that the pass keeps. */
    const successors = new Map<number, number>();
    const batch = await list.nextBatch(scale, (record, item) => {
      const ref = index.find(keyOfRecord(item));
      const successor = successors.get(ref) ?? Math.abs(index.changeAt(ref, horizon));
      if (record >= successor || successor > compacted)
        violated("compaction removes no record that can still be read", { record, successor, compacted });
      successors.set(ref, successor);
      return true;
    });
    if (!mayRemove()) return 0;
    // A record is superseded after its own revision, so none that remains was superseded up to `batch.next`.
    const cleaned = Math.max(checkpoints.history.cleaned, Math.min(batch.next, horizon));
    await checkpoints.remove(batch, { cleaned, ...gaps });
    for (const [ref, successor] of successors) index.forgetBefore(ref, Math.min(successor, batch.next));
    list.drop(batch);
    if (list.isEmpty) this.pass = undefined;
    return batch.removedBytes;
  }
}
