/**
 * This folder has the kinds of change, and the export. Start reading at `Import`, `Copy` or `Rollback`, each of which
 * describes its keys to a plan. A range deletion needs no plan, and writes by itself.
 *
 * Tested in `test/system/behaviour/commands.test.ts`.
 */
import { isUtf8 } from "node:buffer";
import type { KvEntry } from "../../client/keys/entries.ts";
import { marksOf } from "../../formats/config/config-marks.ts";
import type { InputPair } from "../../formats/pair-file.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { expiryOf } from "../../protocol/model/expiry.ts";
import { BulkError, refusal } from "../base/errors.ts";
import { Findings } from "../base/findings.ts";
import { startsWith, withPrefixChanged } from "../base/key-prefix.ts";
import { mapAhead } from "../base/streams.ts";
import type { Change } from "../change.ts";
import { MapConflicts } from "../checks/map-conflicts.ts";
import { doublesSeparator, endsInName, joinsNames, SiblingCheck } from "../checks/separators.ts";
import { obstacleToChange } from "../checks/write-rules.ts";
import { ImportInput, type Selection } from "../files/import-input.ts";
import type { ImportSource } from "../files/import-source.ts";
import { LevelMisreading, PrefixMisreading } from "../files/misreading.ts";
import type { MarkRules } from "../marks/mark-plan.ts";
import { markedDirectoryOf } from "../marks/stored-marks.ts";
import { includedRanges, pagesOfRanges } from "../reading/included-ranges.ts";
import { type BulkClient, hasValue, type StoreReader, type Target } from "../reading/store-reader.ts";
import type { OwnedRanges } from "../writing/isolated-write.ts";
import type { Plan } from "../writing/plan.ts";
import { type Judge, resultingDocument } from "./resulting-document.ts";

export interface ImportRequest extends Selection {
  /** Whether to delete the permanent keys that the input shows to be absent. */
  readonly deletesOthers: boolean;
  /** Whether that deletion may reach any key of the store. */
  readonly allowsWholeStore: boolean;
  /** Whether to accept empty input, empty directories, and an export that lacks lines. */
  readonly assumesComplete: boolean;
  /** Whether to write the hidden and backup files of a directory. */
  readonly writesHidden: boolean;
  /** Whether the keys are names in a configuration file, which are not absolute. */
  readonly isConfigFile: boolean;
  /** Whether a prefix may reach siblings, run into names, or double a separator. */
  readonly hasRawPrefix: boolean;
  /** Nothing is written if a key of the import has changed after this revision. */
  readonly ifRevision?: number | undefined;
  /** Limits the deletions to these key ranges. */
  readonly ranges?: readonly KeySpan[] | undefined;
  /** Judges the resulting document. Nothing is written if that document changes before the first write. */
  readonly judge?: Judge | undefined;
}

const CONCURRENT_LOOKUPS = 4;

/** Makes keys of the store match an input. All keys that it writes are permanent. */
export class Import implements Change {
  readonly reader: StoreReader;
  readonly allowsBatches = true;
  readonly isRetried: boolean;
  owned: OwnedRanges | undefined;
  unchanged: readonly KeySpan[] | undefined;
  readonly markRules: MarkRules;
  private readonly source: ImportSource;
  private readonly request: ImportRequest;
  private readonly startRevision: Promise<number>;
  /** What the latest attempt has read. */
  private input: ImportInput;
  /** Set if that input is a configuration file, and the other keys stay. */
  private conflicts: MapConflicts | undefined;

  /** @param startRevision  the revision before the source was opened, so that writes during a slow read are conflicts */
  constructor(
    reader: StoreReader,
    startRevision: Promise<number>,
    source: ImportSource,
    request: ImportRequest,
  ) {
    this.reader = reader;
    this.startRevision = startRevision;
    this.source = source;
    this.request = request;
    this.isRetried = request.judge === undefined;
    this.input = new ImportInput(source, request);
    const { isConfigFile, rename, deletesOthers, exclusions, ifRevision } = request;
    const describes = (directory: string): boolean =>
      isConfigFile
        ? directory.startsWith(rename.to.toString())
        : this.input.describesMarks(directory, deletesOthers);
    this.markRules = { describes, isImport: true, unchangedSince: ifRevision, exclusions };
  }

  /** The prefix of all keys that the import can write or delete. It can be empty. */
  get scope(): Buffer {
    return this.input.scope;
  }

  start(): Promise<number> {
    return this.startRevision;
  }

  async *describe(plan: Plan): AsyncGenerator<number> {
    const { source, request } = this;
    const { findings } = plan;
    const { deletesOthers, assumesComplete } = request;
    if (deletesOthers && source.isPiped) throw refusal("pipedInput");
    const input = new ImportInput(source, request);
    this.input = input;
    if (request.ifRevision !== undefined && request.ifRevision > plan.revision)
      throw new BulkError({ code: "futureRevision", revision: request.ifRevision, current: plan.revision });
    const siblings = new SiblingCheck(request.hasRawPrefix ? undefined : this.givenPrefix);
    this.conflicts =
      request.isConfigFile && !deletesOthers ? new MapConflicts(this.reader, request.rename.to) : undefined;
    yield* this.planPuts(plan, siblings);
    if (input.total === 0 && findings.total("refused") === 0) {
      if (deletesOthers || findings.total("skipped") > 0) throw new BulkError({ code: "noKeys", findings });
      if (input.isBlank && !assumesComplete) throw new BulkError({ code: "blankInput" });
    }
    if (input.isCutShort && !assumesComplete) findings.add("cutShort");
    if (deletesOthers) yield* this.planDeletions(plan, siblings);
    if (isUtf8(request.rename.to)) plan.marks.visit(request.rename.to.toString());
    for (const [directory, marks] of input.marks) plan.marks.carry(directory, marks, request.rename);
    this.requireUnchanged(findings);
    if (!assumesComplete) await this.checkEmptyDirectories(plan);
    input.checkPathPatterns(findings);
    siblings.report(findings);
  }

  async review(plan: Plan): Promise<void> {
    const { findings, marks } = plan;
    this.requireUnchanged(findings);
    const { exclusions, judge } = this.request;
    exclusions.reportUnmatched(findings);
    await this.conflicts?.report(marks, findings);
    if (judge === undefined || findings.total("refused") > 0) return;
    const { reader, input, scope } = this;
    const ranges = await includedRanges(reader.kv, { prefix: scope }, (denied) => input.excludesAll(denied));
    this.unchanged = ranges;
    await judge(() => resultingDocument(reader, plan, scope, ranges));
  }

  /** The prefix to which the options limit the import. */
  private get givenPrefix(): Buffer {
    const { prefix, rename } = this.request;
    return prefix.length > rename.to.length ? prefix : rename.to;
  }

  private async *planPuts(plan: Plan, siblings: SiblingCheck): AsyncGenerator<number> {
    const { reader, input, conflicts } = this;
    const { findings } = plan;
    const { rename, prefix, hasRawPrefix } = this.request;
    const prefixing = this.source.tree && prefix.length > 0 ? { from: Buffer.alloc(0), to: prefix } : rename;
    const marked: Buffer[] = [];
    const batches = mapAhead(input.batches(findings), CONCURRENT_LOOKUPS, async (pairs) => {
      const keys = pairs.map(({ key }) => key);
      const entries = await reader.lookUp(keys, { values: true }, pairs);
      return { pairs, targets: await this.targetsOf(plan, keys, entries) };
    });
    for await (const { pairs, targets } of batches) {
      for (const [at, pair] of pairs.entries()) {
        const { key, marker } = pair;
        const isWritten = this.planPut(plan, pair, targets[at]);
        siblings.add(key, isWritten);
        if (!isWritten) continue;
        if (targets[at] === undefined) conflicts?.addCreated(key, pair.value);
        if (!hasRawPrefix && joinsNames(prefixing, key)) findings.add("joinedName", key);
        if (!hasRawPrefix && doublesSeparator(rename, key)) findings.add("doubledSeparator", key);
        if (marker !== undefined) marked.push(key);
      }
      const paths = pairs.flatMap(({ path }) => path ?? []);
      for (const [directory, marks] of marksOf(paths, rename.from.toString().length))
        for (const [name, mark] of marks) plan.marks.want(rename.to.toString() + directory, name, mark);
      yield pairs.length;
    }
    // A text filter can match the marks of an export instead of its data, and so keep the marked lines by mistake.
    if (input.coverage.lacksKeys && !this.request.assumesComplete)
      for (const key of marked) findings.add("writesMarkedKey", key);
  }

  /** @param entries  the current entry of each key */
  private targetsOf(
    { revision, findings }: Plan,
    keys: readonly Buffer[],
    entries: readonly (KvEntry | undefined)[],
  ): Promise<readonly Target[]> {
    return this.reader.markDeletedSince(
      { revision: this.request.ifRevision ?? revision, findings },
      keys,
      entries,
    );
  }

  private violatesCondition(entry: KvEntry | undefined): boolean {
    const { ifRevision } = this.request;
    return ifRevision !== undefined && entry !== undefined && entry.modRevision > ifRevision;
  }

  /** Enforces `ifRevision` before the first write, also for a change that needs batches. */
  private requireUnchanged(findings: Findings): void {
    const { ifRevision: revision } = this.request;
    if (revision === undefined) return;
    if (findings.has("changed")) throw new BulkError({ code: "changedSince", revision, findings });
    if (findings.has("startCompacted")) throw new BulkError({ code: "conditionCompacted", revision });
  }

  /** Returns whether the key is written. */
  private planPut(plan: Plan, { key, value, expiry, warning }: InputPair, target: Target): boolean {
    const { findings } = plan;
    const { policy, writesHidden } = this.request;
    if (target === "deleted" || this.violatesCondition(target)) {
      findings.add("changed", key);
      return false;
    }
    const isEqual = hasValue(target, value);
    const current = target && expiryOf(target);
    if (isEqual && (current === "permanent" || expiry === "unrecorded" || expiry === "possibleLock")) {
      plan.keep(target);
      return false;
    }
    if (!plan.mayOverwrite(target)) return false;
    // An input that records the same value with a lease is imported only if the caller wants the key to be permanent.
    if (current === "expiring" && !(isEqual && expiry === "expiring")) findings.add("removesLease", key);
    if (current === undefined && expiry === "unrecorded" && !policy.writesUnknown)
      findings.add("unrecordedExpiry", key);
    // A stored key of this name shows that the file belongs to the configuration.
    if (warning === "hiddenFile" && !writesHidden && target === undefined) findings.add(warning, key);
    if (warning === "unmarkedLock" && !policy.writesPossibleLocks) findings.add(warning, key);
    plan.add({ key, value, modRevision: target?.modRevision ?? 0 });
    return true;
  }

  private async *planDeletions(plan: Plan, siblings: SiblingCheck): AsyncGenerator<number> {
    const { reader, input, request } = this;
    const { findings } = plan;
    await input.checkRecordedRanges(findings);
    const ranges = request.ranges ?? (await this.rangesToClean(reader.kv, findings));
    this.owned = { ranges, wouldDelete: (entry) => input.provesAbsent(entry, new Findings()) };
    plan.marks.listed = ranges;
    const recorded = await this.checksOfRecordedPrefixes();
    const { tree } = this.source;
    const misreading = request.isConfigFile
      ? new PrefixMisreading(input, request)
      : tree && new LevelMisreading(input, tree.directory);
    for await (const { entries } of pagesOfRanges(reader, ranges, {})) {
      for (const entry of entries) {
        const { key, modRevision } = entry;
        const directory = input.has(key) ? undefined : markedDirectoryOf(key);
        if (directory !== undefined) {
          plan.marks.visit(directory);
          continue;
        }
        const isAbsent = input.provesAbsent(entry, findings);
        const obstacle =
          obstacleToChange(entry, "delete", { replacesUnknown: true }) ??
          (modRevision > plan.revision ? "newerThanInput" : undefined);
        const isDeleted = isAbsent && obstacle === undefined;
        if (isAbsent && obstacle !== undefined) findings.add(obstacle, key);
        if (!entry.isLock) for (const check of [siblings, ...recorded]) check.add(key, isDeleted);
        misreading?.add(key, isDeleted);
        if (isAbsent && expiryOf(entry) !== "expiring" && !entry.isLock && this.violatesCondition(entry))
          findings.add("changed", key);
        if (!isDeleted) {
          plan.marks.record(key, "left");
          continue;
        }
        if (!request.assumesComplete && input.isBelowEmptyDirectory(key))
          findings.add("belowEmptyDirectory", key);
        plan.add({ key, value: undefined, modRevision, mayYield: true });
      }
      yield entries.length;
    }
    for (const check of recorded) check.report(findings);
    misreading?.report(findings, input.total + findings.countOf("outsidePrefix"));
  }

  /** Returns a check for each prefix without a separator that an export has recorded. Each knows the keys of the input. */
  private async checksOfRecordedPrefixes(): Promise<SiblingCheck[]> {
    const { rename, prefix, hasRawPrefix } = this.request;
    const checks = this.input.coverage
      .prefixes(rename, prefix)
      .filter((covered) => endsInName(covered) && !covered.equals(this.givenPrefix))
      .map((covered) => new SiblingCheck(covered));
    if (hasRawPrefix || checks.length === 0) return [];
    for await (const pairs of this.source.read())
      for (const { key } of pairs)
        if (startsWith(key, rename.from))
          for (const check of checks) check.add(withPrefixChanged(key, rename), false);
    return checks;
  }

  /** Returns the key ranges that the input covers, and in which its absent keys are deleted. */
  private async rangesToClean(kv: BulkClient, findings: Findings): Promise<KeySpan[]> {
    const { input } = this;
    const { coverage } = input;
    const { rename, prefix, allowsWholeStore } = this.request;
    const areKeysRenamed = coverage.hasRangeWithoutKeys && !coverage.isRecorded;
    if (areKeysRenamed && coverage.hasExclusions) throw refusal("renamedExclusions");
    if (areKeysRenamed && prefix.length === 0 && !allowsWholeStore) throw refusal("renamedExport");
    const prefixes = coverage.prefixes(rename, prefix);
    if (prefixes.length === 0) throw refusal("otherPrefix");
    if (prefixes[0]!.length === 0 && !allowsWholeStore) {
      if (!coverage.isRecorded || rename.from.length > 0) throw refusal("wholeStore");
      findings.add("exportOfWholeStore");
    }
    const ranges: KeySpan[] = [];
    for (const covered of prefixes) {
      if (coverage.isRecorded && !covered.equals(prefix)) findings.add("rangeOfExport", covered);
      ranges.push(...(await includedRanges(kv, { prefix: covered }, (denied) => input.excludesAll(denied))));
    }
    return ranges;
  }

  /**
   * An empty directory may be a missing submodule or an unmounted volume, so the input is no complete list of keys. That
   * does not apply to a directory that stands for a folder key of the store.
   */
  private async checkEmptyDirectories({ findings, counts }: Plan): Promise<void> {
    const levels = this.input.emptyLevels();
    const folders = await this.reader.lookUp(levels);
    for (const [at, level] of levels.entries())
      if (folders[at] === undefined)
        findings.add(
          this.request.deletesOthers && counts.deleted > 0 ? "missingFiles" : "emptyDirectory",
          level,
        );
  }
}
