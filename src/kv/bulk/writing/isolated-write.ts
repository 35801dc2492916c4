import { hasCode, isForbidden } from "../../client/calls/try-failure.ts";
import { KvConditionsError } from "../../client/errors.ts";
import type { KvEntry } from "../../client/keys/entries.ts";
import { isMarksKey } from "../../document/marks.ts";
import { KV_OPS_MAX } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { expiryOf } from "../../protocol/model/expiry.ts";
import { checksOf, type Step } from "../base/steps.ts";
import { changesIn } from "../reading/differences.ts";
import type { StoreReader } from "../reading/store-reader.ts";
import type { Plan } from "./plan.ts";
import { type Guard, isConflict, isTooLarge, type StepWriter } from "./step-writer.ts";

/** The key ranges whose whole content a change determines, so that a new key in them is a conflict. */
export interface OwnedRanges {
  readonly ranges: readonly KeySpan[];
  /** Whether the change would have deleted this permanent key, had it existed at the start. */
  wouldDelete(entry: KvEntry): boolean;
}

const RANGE_ATTEMPTS = 3;

/**
 * Applies a plan in one transaction that also depends on the keys that the plan does not write. Otherwise two changes
 * that write different keys would both succeed, and leave a mix that neither of them wanted.
 *
 * Conditions on single keys miss new keys, and their number is limited. A condition on a range also fails for unrelated
 * changes, such as those of locks. If neither kind suffices, the history is searched before and after the transaction.
 */
export class IsolatedWrite {
  private readonly reader: StoreReader;
  private readonly writer: StepWriter;
  private readonly plan: Plan;
  private readonly owned: OwnedRanges | undefined;
  /** The revision up to which no conflicting change was made. */
  private checkedRevision: number;

  constructor(reader: StoreReader, writer: StepWriter, plan: Plan, owned: OwnedRanges | undefined) {
    this.reader = reader;
    this.writer = writer;
    this.plan = plan;
    this.owned = owned;
    this.checkedRevision = plan.revision;
  }

  /** @throws KvConditionsError if nothing was written because of a conflict */
  async apply(steps: readonly Step[]): Promise<void> {
    if (this.owned === undefined && (await this.writeIfKeysUnchanged(steps))) return;
    if (await this.writeIfRangesUnchanged(steps)) return;
    const isWritten = this.owned !== undefined && (await this.writeIfKeysUnchanged(steps));
    if (!isWritten) await this.writer.writeAtomically(steps);
    await this.reportOverlap();
  }

  private get ranges(): readonly KeySpan[] {
    return this.owned?.ranges ?? [this.plan.kept.span];
  }

  /** Returns false, without writing, if the kept keys are too many. */
  private async writeIfKeysUnchanged(steps: readonly Step[]): Promise<boolean> {
    const { checks } = this.plan.kept;
    if (checks === undefined) return false;
    return this.writeIfFits(steps, checks.length, (txn) => {
      for (const { key, modRevision } of checks) txn.if(key).hasRevision(modRevision);
    });
  }

  /** Returns false, without writing, if the server cannot check the ranges, or if unrelated keys in them keep changing. */
  private async writeIfRangesUnchanged(steps: readonly Step[]): Promise<boolean> {
    const { ranges } = this;
    const guard: Guard = (txn) => {
      for (const range of ranges) txn.if(range).isUnchangedSince(this.checkedRevision);
    };
    try {
      for (let attempt = 0; attempt < RANGE_ATTEMPTS; attempt++) {
        const outcome = await this.writeIfFits(steps, ranges.length, guard).catch((error: unknown) => {
          if (isConflict(error)) return "changed";
          throw error;
        });
        if (outcome === true) return true;
        const conflicts = await this.conflictsUpTo(await this.reader.revision(ranges[0]!));
        if (conflicts.length > 0) throw new KvConditionsError([]);
        if (outcome !== "changed") break;
      }
    } catch (error) {
      if (!isHistoryUnreadable(error)) throw error;
    }
    return false;
  }

  /** Returns false, without writing, if the guard's conditions may be what makes the transaction too large. */
  private async writeIfFits(steps: readonly Step[], conditions: number, guard: Guard): Promise<boolean> {
    const total = steps.reduce((sum, step) => sum + checksOf(step).length, conditions);
    if (conditions > 0 && total > KV_OPS_MAX) return false;
    try {
      await this.writer.writeGuarded(steps, guard);
      return true;
    } catch (error) {
      if (conditions > 0 && isTooLarge(error)) return false;
      throw error;
    }
  }

  private async reportOverlap(): Promise<void> {
    try {
      const conflicts = await this.conflictsUpTo(this.writer.revision - 1);
      for (const key of conflicts) this.plan.findings.add("overlapped", key);
    } catch (error) {
      if (!isHistoryUnreadable(error)) throw error;
      this.plan.findings.add("overlapUnchecked", undefined, (error as Error).message);
    }
  }

  /** Searches the unchecked history up to `revision`, and returns the keys whose changes conflict with the plan. */
  private async conflictsUpTo(revision: number): Promise<Buffer[]> {
    const { reader, owned } = this;
    const conflicts = new Map<string, Buffer>();
    const others = new Map<string, Buffer>();
    for (const range of this.ranges)
      for await (const change of changesIn(reader, range, this.checkedRevision + 1, revision)) {
        const group = this.plan.kept.isOutdatedBy(change) ? conflicts : others;
        group.set(change.key.toString("latin1"), change.key);
      }
    if (owned !== undefined)
      for (const entry of await reader.lookUp([...others.values()], { revision }))
        if (
          entry !== undefined &&
          !isMarksKey(entry.key) &&
          expiryOf(entry) === "permanent" &&
          owned.wouldDelete(entry)
        )
          conflicts.set(entry.key.toString("latin1"), entry.key);
    if (conflicts.size === 0) this.checkedRevision = revision;
    return [...conflicts.values()];
  }
}

function isHistoryUnreadable(error: unknown): boolean {
  return isForbidden(error) || hasCode(error, "COMPACTED", "TOO_LARGE");
}
