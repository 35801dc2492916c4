import { boundsOf } from "../../client/arguments/read-arguments.ts";
import { hasCode } from "../../client/calls/try-failure.ts";
import { KvError } from "../../client/errors.ts";
import type { KvSpanOptions } from "../../client/keys/transaction.ts";
import { KV_MAY_READ } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { BulkError } from "../base/errors.ts";
import type { Findings } from "../base/findings.ts";
import { isInRanges } from "../base/key-prefix.ts";
import { readAhead } from "../base/streams.ts";
import type { Change } from "../change.ts";
import { SiblingCheck } from "../checks/separators.ts";
import {
  type RestoreAction,
  type RestoreObstacle,
  restoreActionFor,
  type WritePolicy,
} from "../checks/write-rules.ts";
import type { MarkRules } from "../marks/mark-plan.ts";
import { markedDirectoryOf, marksIn } from "../marks/stored-marks.ts";
import { joinByKey, type KeyVersions, keysChangedAt, readableKeysChangedAt } from "../reading/differences.ts";
import type { Exclusions } from "../reading/exclusions.ts";
import { pagesOfRanges } from "../reading/included-ranges.ts";
import type { EntryPage, StoreReader } from "../reading/store-reader.ts";
import type { OwnedRanges } from "../writing/isolated-write.ts";
import type { Plan } from "../writing/plan.ts";
import { isRestored, Undo } from "./undo.ts";

export interface RollbackRequest {
  /** The revision to return to, or the one to reverse. */
  readonly revision: number;
  readonly isUndo: boolean;
  /** The selected keys, or undefined for the whole store. */
  readonly span: KvSpanOptions | undefined;
  /** The prefix that selects the keys, unless it may reach siblings. */
  readonly prefix: Buffer | undefined;
  /** The parts of the selection that `Exclusions.rangesToRead` returns. */
  readonly ranges: readonly KeySpan[];
  readonly exclusions: Exclusions;
  readonly policy: WritePolicy;
  readonly allowsBatches: boolean;
  /** Receives the keys that cannot be restored. They are then no findings, and do not stop the change. */
  readonly onSkipped?: (key: Buffer, reason: RestoreObstacle) => void;
  readonly txn?: Change["txn"];
}

/** Restores earlier values from the history. */
export class Rollback implements Change {
  readonly reader: StoreReader;
  readonly allowsBatches: boolean;
  readonly isRetried = false;
  readonly owned: OwnedRanges | undefined;
  readonly markRules: MarkRules;
  readonly txn: Change["txn"];
  private readonly request: RollbackRequest;
  private reversal: Promise<Undo> | undefined;
  private later: ReadonlyMap<string, number | undefined> | undefined;
  private startRevision: Promise<number> | undefined;

  /** @param startRevision  the revision to plan against, if it is not the current revision */
  constructor(reader: StoreReader, request: RollbackRequest, startRevision?: number) {
    const { revision, isUndo, ranges, exclusions } = request;
    this.reader = reader;
    this.request = request;
    this.allowsBatches = request.allowsBatches;
    this.txn = request.txn;
    this.owned = isUndo ? undefined : { ranges, wouldDelete: ({ key }) => !exclusions.has(key) };
    this.markRules = {
      describes: (_, key) => isInRanges(ranges, key),
      restores: this.pastRevision,
      unchangedSince: isUndo ? revision : undefined,
      exclusions,
    };
    if (startRevision !== undefined) this.startRevision = Promise.resolve(startRevision);
  }

  start(): Promise<number> {
    this.startRevision ??= this.reader.revision(this.request.ranges[0]!);
    return this.startRevision;
  }

  async *describe(plan: Plan): AsyncGenerator<number> {
    const { revision, isUndo, ranges, exclusions } = this.request;
    const current = plan.revision;
    if (revision > current) throw new BulkError({ code: "futureRevision", revision, current });
    if (isUndo) {
      try {
        yield* this.undo(plan);
      } catch (error) {
        throw hasCode(error, "COMPACTED") ? new BulkError({ code: "undoCompacted", revision }) : error;
      }
      // An undo has tried the patterns only on the keys of its revision.
      await exclusions.tryOn(pagesOfRanges(this.reader, ranges, { revision: current }));
    } else {
      plan.marks.listed = ranges;
      yield* this.restore(
        plan,
        joinByKey(readAhead(this.pagesAt(revision)), readAhead(this.pagesAt(current))),
      );
    }
  }

  async review({ findings }: Plan): Promise<void> {
    this.request.exclusions.reportUnmatched(findings);
  }

  /** For an undo, returns the result of `Undo.laterChanges`. */
  async laterChanges(last: number): Promise<ReadonlyMap<string, number | undefined>> {
    this.later ??= await (await this.undoOfRevision()).laterChanges(last);
    return this.later;
  }

  private get pastRevision(): number {
    return this.request.revision - Number(this.request.isUndo);
  }

  private isSelected(key: Buffer): boolean {
    return isInRanges(this.request.ranges, key) && !this.request.exclusions.has(key);
  }

  /** @throws BulkError if the revision changed no selected key */
  private undoOfRevision(): Promise<Undo> {
    const { reader } = this;
    const { revision, ranges } = this.request;
    this.reversal ??= Promise.all(ranges.map((range) => keysChangedAt(reader, range, revision))).then(
      (changed) => {
        const keys = changed.flat().filter((key) => this.isSelected(key));
        if (keys.length === 0) throw new BulkError({ code: "nothingToUndo", revision });
        return new Undo(reader, revision, keys);
      },
    );
    return this.reversal;
  }

  private async *undo(plan: Plan): AsyncGenerator<number> {
    const undo = await this.undoOfRevision();
    await Promise.all([this.laterChanges(plan.revision), this.reportOtherKeys(plan.findings)]);
    yield* this.restore(plan, undo.versions(plan.revision));
    for (const entry of await undo.retypedKeys(plan.revision, (key) => this.isSelected(key)))
      plan.keep(entry);
  }

  private async *restore(
    plan: Plan,
    versions: AsyncIterable<readonly KeyVersions[]>,
  ): AsyncGenerator<number> {
    const { exclusions, prefix, onSkipped } = this.request;
    const { findings } = plan;
    const policy = { ...this.request.policy, replacesUnknown: true };
    const siblings = new SiblingCheck(prefix);
    for await (const page of versions) {
      for (const pair of page) {
        const { past, current } = pair;
        const key = (past ?? current)?.key;
        if (key !== undefined && this.holdsMarks(key, pair)) {
          plan.marks.visit(markedDirectoryOf(key)!);
          continue;
        }
        const action = key !== undefined && exclusions.has(key) ? "excluded" : this.actionFor(pair, policy);
        const isWritten = action === "restore" || action === "delete";
        if (action === "keep") plan.keep(current);
        else if (isWritten) {
          const value = past && plan.valueOf(past, this.pastRevision);
          plan.add({ key: key!, value, modRevision: current?.modRevision ?? 0 });
        } else {
          if (current !== undefined) plan.marks.record(current.key, "left");
          if (onSkipped === undefined || action === "excluded") findings.add(action, key);
          else onSkipped(key!, action);
        }
        if (key !== undefined && !(past ?? current)!.isLock) siblings.add(key, isWritten);
      }
      yield page.length;
    }
    // An undo reads only the keys of its revision, which need not include the prefix's own level.
    if (this.request.isUndo) await siblings.addStored(this.reader.kv, false);
    siblings.report(findings);
  }

  /** A key of marks counts as data only if its value is invalid, or if it is selected by its own name. */
  private holdsMarks(key: Buffer, { past, current }: KeyVersions): boolean {
    const { span } = this.request;
    if (
      markedDirectoryOf(key) === undefined ||
      (span?.start !== undefined && key.equals(boundsOf(span).start))
    )
      return false;
    return [past, current].every((entry) => entry === undefined || marksIn(entry.value) !== undefined);
  }

  private actionFor(pair: KeyVersions, policy: WritePolicy): RestoreAction {
    const key = (pair.past ?? pair.current)?.key;
    const { later, request } = this;
    if (key === undefined || !later?.has(key.toString("latin1"))) return restoreActionFor(pair, policy);
    if (isRestored(pair)) return "keep";
    const modRevision = later.get(key.toString("latin1"));
    throw new BulkError({ code: "changedAgain", revision: request.revision, key, modRevision });
  }

  /** Reads the keys at a revision. Revision 0 is the empty store. It cannot be read, and counts as compacted when revision 1 is. */
  private async *pagesAt(revision: number): AsyncGenerator<EntryPage, void> {
    const { ranges } = this.request;
    if (revision > 0) return yield* pagesOfRanges(this.reader, ranges, { revision, values: true });
    await this.reader.kv.count({ ...ranges[0]!, revision: 1, limit: 1 });
    yield { entries: [], more: false, revision };
  }

  /** Reports that the revision to undo also changed keys that are not selected, as far as the user may read them. */
  private async reportOtherKeys(findings: Findings): Promise<void> {
    const { reader } = this;
    const { span, exclusions, revision } = this.request;
    if (span === undefined && exclusions.isEmpty) return;
    try {
      const seesAll = await reader.may(KV_MAY_READ, boundsOf({}));
      const keys = await (seesAll
        ? keysChangedAt(reader, {}, revision)
        : readableKeysChangedAt(reader.kv, revision));
      if (!seesAll) findings.add("possiblyPartialUndo");
      const others =
        keys?.filter((key) => !this.isSelected(key) && markedDirectoryOf(key) === undefined) ?? [];
      if (others.length > 0) findings.add("partialUndo", undefined, String(others.length));
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      findings.add("possiblyPartialUndo");
    }
  }
}
