import { isUtf8 } from "node:buffer";
import { quoteData } from "../../../base/quote-data.ts";
import type { KvEntry } from "../../client/keys/entries.ts";
import { MARKS_NAME, type Marks } from "../../document/marks.ts";
import { LineError } from "../../formats/line-error.ts";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../gen/kv.ts";
import { expiryOf } from "../../protocol/model/expiry.ts";
import type { Findings, Reason } from "../base/findings.ts";
import { type PrefixChange, startsWith, withPrefixChanged } from "../base/key-prefix.ts";
import { KeySet } from "../base/key-set.ts";
import { BATCH_BYTES, BATCH_STEPS } from "../base/policy.ts";
import { obstacleToWrite, type WritePolicy } from "../checks/write-rules.ts";
import { levelOf, markedDirectoryOf, marksIn } from "../marks/stored-marks.ts";
import { Exclusions } from "../reading/exclusions.ts";
import { Coverage } from "./coverage.ts";
import type { ImportSource, SourcePair } from "./import-source.ts";

/** Which pairs of the input are imported, and under which names. */
export interface Selection {
  readonly rename: PrefixChange;
  /** The prefix that a key must have after it is renamed. */
  readonly prefix: Buffer;
  readonly exclusions: Exclusions;
  readonly policy: WritePolicy;
  readonly trimsNewline: boolean;
}

const GATEWAY_PREFIX = Buffer.from("__sundial/");
const LINE_FEED = 0x0a;

/** The input of an import. `batches` reads it, and the other methods then describe which keys it covers. */
export class ImportInput {
  readonly coverage: Coverage = new Coverage();
  /** The number of pairs to import. */
  total = 0;
  /** False if there is any input, even an empty list. */
  isBlank = true;
  /** The valid marks of an export or a directory, by their directory in the input. */
  readonly marks: Map<string, Marks> = new Map();
  /** Whether a key to import is outside the range that its export has recorded. */
  private leavesExport = false;
  private hasKeyBeforeMarker = false;
  private readonly source: ImportSource;
  private readonly selection: Selection;
  /** All keys of the input, before they are renamed. */
  private readonly keys = new KeySet();

  constructor(source: ImportSource, selection: Selection) {
    this.source = source;
    this.selection = selection;
  }

  get isCutShort(): boolean {
    return this.coverage.isCutShort || this.source.tree?.hasIncompleteEnd === true;
  }

  /** The prefix of all keys that the import can write or delete, from the options or the export's range. It can be empty. */
  get scope(): Buffer {
    const { rename, prefix } = this.selection;
    const [covered, ...others] = this.coverage.prefixes(rename, prefix);
    if (covered !== undefined && others.length === 0 && !this.leavesExport && isUtf8(covered)) return covered;
    return prefix.length > rename.to.length ? prefix : rename.to;
  }

  /**
   * Yields the pairs to import, with their final keys and values.
   * @throws LineError
   */
  async *batches(findings: Findings): AsyncGenerator<SourcePair[], void> {
    let batch: SourcePair[] = [];
    let bytes = 0;
    for await (const pairs of this.source.read()) {
      this.isBlank = false;
      for (const pair of pairs) {
        const selected = this.select(pair, findings);
        if (selected === undefined) continue;
        batch.push(selected);
        bytes += selected.key.length + selected.value.length;
        if (batch.length < BATCH_STEPS && bytes < BATCH_BYTES) continue;
        yield batch;
        batch = [];
        bytes = 0;
      }
    }
    yield batch;
  }

  /**
   * Completes the ranges that the input's exports have recorded, and reports keys outside of them. The markers can be on
   * any line, so the input is read again unless every key was in a range that had been recorded before it.
   */
  async checkRecordedRanges(findings: Findings): Promise<void> {
    const { coverage, source } = this;
    if (coverage.hasRangeWithoutKeys)
      for await (const pairs of source.read()) for (const { key } of pairs) coverage.addKey(key);
    if (!this.leavesExport && !(this.hasKeyBeforeMarker && coverage.isRecorded)) return;
    for await (const pairs of source.read())
      for (const pair of pairs) {
        const key = withPrefixChanged(pair.key, this.selection.rename);
        if (this.reasonToSkip(pair, key) === undefined && this.isOutsideExport(pair.key))
          findings.add("outsideExport", key);
      }
  }

  /** Reports the patterns that rely on the path of the imported directory, because they protect nothing in other commands. */
  checkPathPatterns(findings: Findings): void {
    const { tree } = this.source;
    const { exclusions, prefix, rename } = this.selection;
    if (tree === undefined) return;
    for (const { text, rest } of exclusions.startingWithPath(tree.directory)) {
      const inInput = Buffer.concat([prefix, Buffer.from(rest)]);
      const inStore = startsWith(inInput, rename.from) ? withPrefixChanged(inInput, rename) : inInput;
      if (!new Exclusions([text]).has(inStore)) findings.add("pathPattern", text, quoteData(inStore, false));
    }
  }

  /** Returns true if the input shows that a key of the store should not exist. Otherwise it records why a missing key stays. */
  provesAbsent(entry: KvEntry, findings: Findings): boolean {
    const { key } = entry;
    const { exclusions } = this.selection;
    const inputKey = this.inputKeyOf(key);
    if (this.keys.has(inputKey)) return false;
    if (exclusions.has(key) || exclusions.has(inputKey)) findings.add("excluded", key);
    // An export skips `a` if `a/b` exists too, so a directory does not show that the key of its name should be deleted.
    else if (this.source.tree?.isDirectory(inputKey) && expiryOf(entry) === "permanent")
      findings.add("nowADirectory", key);
    else if (!this.coverage.includes(inputKey) || this.source.tree?.provesAbsent(inputKey) === false)
      findings.add("notCovered", key);
    else return true;
    return false;
  }

  /** Returns the prefix in the store of each empty subdirectory whose files would have been imported. */
  emptyLevels(): Buffer[] {
    return (this.source.tree?.emptyLevels ?? []).flatMap((level) => {
      const key = withPrefixChanged(level, this.selection.rename);
      const pair = { key: level, value: Buffer.alloc(0), line: 0, expiry: "permanent" } as const;
      return this.reasonToSkip(pair, key) === undefined ? [key] : [];
    });
  }

  /**
   * Whether the input has the marks of a directory of the store, or shows that there are none.
   * @param isComplete  whether the user states that a file without a recorded range lacks no key
   */
  describesMarks(directory: string, isComplete: boolean): boolean {
    const { coverage, source, selection } = this;
    const { from, to } = selection.rename;
    if (!directory.startsWith(levelOf(to.toString()))) return false;
    const key = Buffer.from(directory + MARKS_NAME);
    const inputKey = startsWith(key, to)
      ? this.inputKeyOf(key)
      : Buffer.from(levelOf(from.toString()) + MARKS_NAME);
    if (selection.exclusions.has(inputKey)) return false;
    if (this.keys.has(inputKey)) return true;
    if (source.tree !== undefined) return source.tree.provesAbsent(inputKey);
    return coverage.includes(inputKey) && (isComplete || (coverage.isRecorded && !coverage.lacksKeys));
  }

  /** Whether the input has this key of the store. */
  has(key: Buffer): boolean {
    return this.keys.has(this.inputKeyOf(key));
  }

  isBelowEmptyDirectory(key: Buffer): boolean {
    return this.source.tree?.isBelowEmptyDirectory(this.inputKeyOf(key)) === true;
  }

  /** Whether the input says nothing about any key of the store that starts with `prefix`, because all are excluded. */
  excludesAll(prefix: Buffer): boolean {
    const { rename, exclusions } = this.selection;
    if (exclusions.hasAll(prefix)) return true;
    if (!startsWith(prefix, rename.to)) return false;
    const inputPrefix = this.inputKeyOf(prefix);
    return (
      exclusions.hasAll(inputPrefix) ||
      this.coverage.excludesAll(inputPrefix) ||
      this.source.tree?.excludesAll(inputPrefix) === true
    );
  }

  /** Records a pair of the input. Returns it with its final key and value, unless it is skipped. */
  private select(pair: SourcePair, findings: Findings): SourcePair | undefined {
    const { rename, trimsNewline } = this.selection;
    const { line, warning } = pair;
    if (!this.keys.add(pair.key))
      throw new LineError(line, `the key ${quoteData(pair.key, false)} occurs twice`);
    this.coverage.add(pair);
    const key = withPrefixChanged(pair.key, rename);
    const reason = this.reasonToSkip(pair, key);
    if (reason !== "excluded" && this.takeMarks(pair)) return undefined;
    if (reason !== undefined) {
      findings.add(reason, pair.key);
      return undefined;
    }
    this.total += 1;
    this.hasKeyBeforeMarker ||= !this.coverage.isRecorded;
    this.leavesExport ||= this.isOutsideExport(pair.key);
    if (warning === "consulFlags" || (warning === "numberWithNewline" && !trimsNewline))
      findings.add(warning, key);
    const value = trimsNewline ? withoutNewline(pair.value) : pair.value;
    if (value !== pair.value && !isUtf8(pair.value)) findings.add("trimmedBinary", key);
    return key === pair.key && value === pair.value ? pair : { ...pair, key, value };
  }

  /** Takes a pair that holds marks, also outside the selected prefix, because its names can be inside. */
  private takeMarks({ key, value }: SourcePair): boolean {
    const directory = markedDirectoryOf(key);
    const marks = directory !== undefined && isUtf8(this.selection.rename.to) ? marksIn(value) : undefined;
    for (const [name, mark] of marks ?? []) this.marks.getOrInsert(directory!, new Map()).set(name, mark);
    return marks !== undefined;
  }

  /** Whether a key of the input was added to an export whose prefix or exclusions leave it out. */
  private isOutsideExport(inputKey: Buffer): boolean {
    return !this.coverage.includes(inputKey) || this.source.tree?.isExcludedByExport(inputKey) === true;
  }

  /** Returns the name that a key of the store has in the input. */
  private inputKeyOf(key: Buffer): Buffer {
    const { rename } = this.selection;
    return withPrefixChanged(key, { from: rename.to, to: rename.from });
  }

  /** @param key  the pair's key after it is renamed */
  private reasonToSkip(pair: SourcePair, key: Buffer): Reason | undefined {
    const { rename, prefix, exclusions, policy } = this.selection;
    if (!startsWith(pair.key, rename.from)) return "notStripped";
    if (!startsWith(key, prefix)) return "outsidePrefix";
    if (exclusions.has(pair.key) || exclusions.has(key)) return "excluded";
    if (startsWith(pair.key, GATEWAY_PREFIX)) return "gatewayRecord";
    if (key.length === 0 || key.length > KV_KEY_MAX) return "invalidKey";
    const reason = obstacleToWrite(pair.expiry, policy);
    if (reason === "hadLease") return "expiringInput";
    return reason ?? (pair.value.length > KV_VALUE_MAX ? "valueTooLarge" : pair.unfit);
  }
}

function withoutNewline(value: Buffer): Buffer {
  if (value.at(-1) !== LINE_FEED) return value;
  return value.subarray(0, value.at(-2) === 0x0d ? -2 : -1);
}
