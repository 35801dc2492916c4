import { keyAfter } from "../client/arguments/key-value-bytes.ts";
import { boundsOf } from "../client/arguments/read-arguments.ts";
import { hasCode } from "../client/calls/try-failure.ts";
import { KvError } from "../client/errors.ts";
import type { KvSpanOptions } from "../client/keys/transaction.ts";
import type { KvClient } from "../client/kv-client.ts";
import { MARKS_NAME } from "../document/marks.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { mayRead } from "../protocol/model/allowance.ts";
import type { Change } from "./change.ts";
import { changesOfKeys, joinByKey, keysChangedAt, readableKeysChangedAt } from "./differences.ts";
import { BulkError } from "./errors.ts";
import type { Exclusions } from "./exclusions.ts";
import type { Findings } from "./findings.ts";
import { pagesOfRanges } from "./included-ranges.ts";
import type { OwnedRanges } from "./isolated-write.ts";
import { KeySet } from "./key-set.ts";
import type { Plan } from "./plan.ts";
import { restoreMarks } from "./restore-marks.ts";
import { SiblingCheck } from "./separators.ts";
import { type EntryPage, hasValue, StoreReader } from "./store-reader.ts";
import { CONCURRENT_DIRECTORIES, directoriesOf, markedDirectoryOf } from "./stored-marks.ts";
import { readAhead } from "./streams.ts";
import { isDistinctive, Undo, type UndoHistory } from "./undo.ts";
import { type KeyVersions, restoreActionFor, type WritePolicy } from "./write-rules.ts";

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
}

/** Lists the keys to restore, page by page. */
type Versions = () => AsyncIterable<readonly KeyVersions[]>;

/** Restores earlier values from the history. */
export class Rollback implements Change {
  readonly reader: StoreReader;
  readonly allowsBatches: boolean;
  readonly isRetried = false;
  readonly owned: OwnedRanges | undefined;
  private readonly request: RollbackRequest;
  private readonly bounds: KeySpan;
  private startRevision: Promise<number> | undefined;

  constructor(kv: KvClient, request: RollbackRequest) {
    const { isUndo, ranges, exclusions } = request;
    this.reader = new StoreReader(kv);
    this.request = request;
    this.bounds = boundsOf(request.span ?? {});
    this.allowsBatches = request.allowsBatches;
    this.owned = isUndo ? undefined : { ranges, wouldDelete: ({ key }) => !exclusions.has(key) };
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
        const keys = await this.keysToUndo(current);
        const versions: Versions = () => this.undoOf(keys).versions(current);
        yield* this.restore(plan, versions, await this.checkOtherKeys(plan, keys));
      } catch (error) {
        throw hasCode(error, "COMPACTED") ? new BulkError({ code: "undoCompacted", revision }) : error;
      }
      // An undo has tried the patterns only on the keys of its revision.
      await exclusions.tryOn(pagesOfRanges(this.reader, ranges, { revision: current }));
    } else {
      yield* this.restore(plan, () =>
        joinByKey(readAhead(this.pagesAt(revision)), readAhead(this.pagesAt(current))),
      );
    }
    exclusions.reportUnmatched(plan.findings);
  }

  /** @param movedIn  values that the revision to undo has deleted outside the selection */
  private async *restore(plan: Plan, versions: Versions, movedIn?: KeySet): AsyncGenerator<number> {
    const { exclusions, prefix } = this.request;
    const { findings } = plan;
    const policy = { ...this.request.policy, replacesUnknown: true };
    const siblings = new SiblingCheck(prefix);
    const partlySelected = new Set(await this.directoriesAbove());
    for await (const page of versions()) {
      for (const pair of page) {
        const { past, current } = pair;
        const key = (past ?? current)?.key;
        const action = key !== undefined && exclusions.has(key) ? "excluded" : restoreActionFor(pair, policy);
        const isWritten = action === "restore" || action === "delete";
        // A key of marks may also hold those of an excluded key.
        const directory = isWritten && !exclusions.isEmpty ? markedDirectoryOf(key!) : undefined;
        if (action === "keep") plan.keep(current);
        else if (directory !== undefined) partlySelected.add(directory);
        else if (isWritten)
          plan.add({ key: key!, value: past?.value, modRevision: current?.modRevision ?? 0 });
        else findings.add(action, key);
        if (isWritten && current !== undefined && movedIn?.has(current.value))
          findings.add("halfOfMove", key);
        if (key !== undefined && !(past ?? current)!.isLock) siblings.add(key, isWritten);
      }
      yield page.length;
    }
    // An undo reads only the keys of its revision, which need not include the prefix's own level.
    if (this.request.isUndo) await siblings.addStored(this.reader.kv, false);
    siblings.report(findings);
    yield* this.restoreSomeMarks(plan, [...partlySelected]);
  }

  /** Returns the directories whose marks can apply to the selected keys, but are stored outside the selection. */
  private async directoriesAbove(): Promise<string[]> {
    const { span, exclusions } = this.request;
    const marksKeyOf = (path: string): Buffer => Buffer.from(path + MARKS_NAME);
    const paths = directoriesOf(this.startText).filter(
      (path) => span !== undefined && !this.isInSpan(marksKeyOf(path)) && !exclusions.has(marksKeyOf(path)),
    );
    if (paths.length === 0) return [];
    // Trying to read them all would be logged as a denial, although the rollback is permitted.
    const user = await this.reader.kv.access.whoami();
    return paths.filter((path) =>
      mayRead(user, { start: marksKeyOf(path), end: keyAfter(marksKeyOf(path)) }),
    );
  }

  private async *restoreSomeMarks(plan: Plan, paths: readonly string[]): AsyncGenerator<number> {
    const { revision, isUndo, exclusions } = this.request;
    const restore = {
      past: isUndo ? revision - 1 : revision,
      last: isUndo ? revision : plan.revision,
      current: plan.revision,
      start: this.startText,
      isSelected: (key: Buffer) => this.isInSpan(key) && !exclusions.has(key),
    };
    for (let at = 0; at < paths.length; at += CONCURRENT_DIRECTORIES) {
      const some = paths.slice(at, at + CONCURRENT_DIRECTORIES);
      const steps = (
        await Promise.all(some.map((path) => restoreMarks(this.reader.kv, path, restore)))
      ).flat();
      for (const step of steps) plan.add(step);
      yield steps.length;
    }
  }

  private get startText(): string {
    return Buffer.from(this.bounds.start).toString();
  }

  private isInSpan(key: Buffer): boolean {
    const { start, end } = this.bounds;
    return key.compare(start) >= 0 && (end.length === 0 || key.compare(end) < 0);
  }

  /** Reads the keys at a revision. Revision 0 is the empty store. It cannot be read, and counts as compacted when revision 1 is. */
  private async *pagesAt(revision: number): AsyncGenerator<EntryPage, void> {
    const { ranges } = this.request;
    if (revision > 0) return yield* pagesOfRanges(this.reader, ranges, { revision, values: true });
    await this.reader.kv.count({ ...ranges[0]!, revision: 1, limit: 1 });
    yield { entries: [], more: false, revision };
  }

  /** @throws BulkError if the revision changed no selected key, or if one of its keys has changed again */
  private async keysToUndo(current: number): Promise<Buffer[]> {
    const { reader } = this;
    const { revision, ranges, exclusions, allowsBatches } = this.request;
    const changed = await Promise.all(ranges.map((range) => keysChangedAt(reader, range, revision)));
    const keys = changed.flat().filter((key) => !exclusions.has(key));
    if (keys.length === 0) throw new BulkError({ code: "nothingToUndo", revision });
    const later = await this.undoOf(keys).findConflict(current, allowsBatches);
    if (later !== undefined) throw new BulkError({ code: "changedAgain", revision, ...later });
    return keys;
  }

  private undoOf(keys: readonly Buffer[]): Undo {
    const { reader } = this;
    const history: UndoHistory = {
      lookUp: (some, at) => reader.lookUp(some, { revision: at, values: true }),
      changesOf: (some, first, last) => changesOfKeys(reader, some, first, last),
    };
    return new Undo(history, this.request.revision, keys);
  }

  /**
   * Reports that the revision to undo also changed keys that are not selected, or are excluded. Returns the values that it
   * deleted from these keys, and that are not back.
   */
  private async checkOtherKeys(
    { findings, revision: now }: Plan,
    keys: readonly Buffer[],
  ): Promise<KeySet | undefined> {
    const { span, exclusions } = this.request;
    if (span === undefined && exclusions.isEmpty) return undefined;
    try {
      const selected = new KeySet();
      for (const key of keys) selected.add(key);
      const others = (await this.allChangedKeys(findings)).filter((key) => !selected.has(key));
      if (others.length === 0) return undefined;
      findings.add("partialUndo", undefined, String(others.length));
      const values = new KeySet();
      for await (const { past, current } of this.undoOf(others).deletions(now))
        if (!hasValue(current, past.value) && isDistinctive(past.value)) values.add(past.value);
      return values;
    } catch (error) {
      if (!(error instanceof KvError)) throw error;
      if (!findings.has("partialUndo") && !findings.has("possiblyPartialUndo"))
        findings.add("possiblyPartialUndo");
      return undefined;
    }
  }

  /** Returns the keys that the revision to undo changed, as far as the user may read them. */
  private async allChangedKeys(findings: Findings): Promise<Buffer[]> {
    const { reader, request } = this;
    if (mayRead(await reader.kv.access.whoami(), boundsOf({})))
      return keysChangedAt(reader, {}, request.revision);
    const keys = await readableKeysChangedAt(reader.kv, request.revision);
    findings.add("possiblyPartialUndo");
    return keys ?? [];
  }
}
