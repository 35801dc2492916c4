/**
 * This folder reads and writes the formats of `import` and `export`: JSON files and directory trees. Start reading at
 * `ImportInput` for imports, and at `export-lines.ts` for exports.
 */
import { isUtf8 } from "node:buffer";
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { LineError } from "../../../kv/formats/line-error.ts";
import { type InputPair, VALUE_TOO_LARGE } from "../../../kv/formats/pair-file.ts";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../../kv/gen/kv.ts";
import { expiryOf } from "../../../kv/protocol/model/expiry.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { type PrefixChange, startsWith, withPrefixChanged } from "../bulk/key-prefix.ts";
import { KeySet } from "../bulk/key-set.ts";
import { type ExpiryPolicy, HAD_LEASE, reasonToSkip } from "../bulk/plan.ts";
import { SkippedKeys, type SkipReason } from "../bulk/skipped-keys.ts";
import { quoteData } from "../data-text.ts";
import type { Progress } from "../output/progress.ts";
import { Coverage } from "./coverage.ts";
import { EXCLUDED, type Exclusions } from "./exclusions.ts";
import { FilterCheck } from "./filter-check.ts";
import type { ImportSource } from "./import-source.ts";
import { NUMBER_WITH_NEWLINE } from "./tree-reader.ts";

/** Which pairs of the input are imported, and under which names. */
export interface Selection {
  readonly rename: PrefixChange;
  /** The prefix that a key must have after it is renamed. */
  readonly prefix: Buffer;
  readonly exclusions: Exclusions;
  readonly policy: ExpiryPolicy;
  readonly trimsNewline: boolean;
}

const OUTSIDE_PREFIX: SkipReason = {
  message: "skipped keys outside --prefix (to prepend a prefix, use --add-prefix)",
  isFailure: false,
};
const EXPIRING: SkipReason = {
  message: "skipped keys that had a lease (--with-expiring imports them as permanent keys)",
  isFailure: false,
};
const NOT_STRIPPED: SkipReason = { message: "skipped keys outside --strip-prefix", isFailure: false };
const GATEWAY_RECORD: SkipReason = {
  message: "skipped the internal keys of gateways to etcd",
  isFailure: false,
};
const INVALID_KEY: SkipReason = {
  message: `skipped keys that would be empty or longer than ${KV_KEY_MAX} bytes`,
  isFailure: true,
};
const NOT_COVERED: SkipReason = {
  message: "did not delete keys that the input could not contain",
  isFailure: false,
};
/** An export skips `a` if `a/b` exists too, so a directory does not show that the key of its name should be deleted. */
const NOW_A_DIRECTORY: SkipReason = {
  message:
    "did not delete keys that have the name of a directory (if they are obsolete, delete them with del; undoing an import does not restore them, so roll back with --to and a revision before the del)",
  isFailure: false,
  leavesDifference: true,
};

const EMPTY_DIRECTORY: SkipReason = {
  message:
    "the input has empty directories, which may be missing submodules or unmounted volumes (if they are not, add --assume-complete)",
  isFailure: false,
};
const TRIMMED_BINARY: SkipReason = {
  message:
    "--trim-newline shortens values that are not UTF-8 text (exclude binary files, and import them without that option)",
  isFailure: false,
};

const GATEWAY_PREFIX = Buffer.from("__sundial/");
const LINE_FEED = 0x0a;
const BATCH_KEYS = 500;
const BATCH_BYTES = 512 << 10;

/** The input of an import. It is read once to validate it, and again to write it. */
export class ImportInput {
  readonly coverage: Coverage = new Coverage();
  readonly filterCheck: FilterCheck = new FilterCheck();
  readonly skipped: SkippedKeys = new SkippedKeys();
  readonly warnings: SkippedKeys = new SkippedKeys();
  /** The number of pairs to import. */
  total = 0;
  /** False if there is any input, even an empty list. */
  isBlank = true;
  /** Whether a key to import is outside the range that its export has recorded. */
  private leavesExport = false;
  private readonly source: ImportSource;
  private readonly selection: Selection;
  /** All keys of the input, before they are renamed. */
  private readonly keys = new KeySet();

  constructor(source: ImportSource, selection: Selection) {
    this.source = source;
    this.selection = selection;
  }

  get hasIncompleteEnd(): boolean {
    return this.coverage.lacksLastLine || this.source.tree?.hasIncompleteEnd === true;
  }

  /** The prefix of all keys that the import can write or delete, from the options or the export's range. It can be empty. */
  get scope(): Buffer {
    const { rename, prefix } = this.selection;
    const [covered, ...others] = this.coverage.prefixes(rename, prefix);
    if (covered !== undefined && others.length === 0 && !this.leavesExport && isUtf8(covered)) return covered;
    return prefix.length > rename.to.length ? prefix : rename.to;
  }

  /** The number of pairs that `--prefix` selects or skips. */
  get totalWithoutPrefix(): number {
    return this.total + this.skipped.countOf(OUTSIDE_PREFIX);
  }

  /** The number of warnings that `--strict` rejects. A final newline is normal in a text file, so it does not count. */
  get doubtCount(): number {
    return this.warnings.count - this.warnings.countOf(NUMBER_WITH_NEWLINE);
  }

  /** @throws LineError */
  async validate(progress: Progress): Promise<void> {
    const { rename, trimsNewline } = this.selection;
    for await (const pairs of this.source.read()) {
      this.isBlank = false;
      for (const pair of pairs) {
        const { line, marker, warning } = pair;
        if (!this.keys.add(pair.key))
          throw new LineError(line, `the key ${quoteData(pair.key, false)} occurs twice`);
        this.filterCheck.add(pair);
        if (marker !== undefined) this.coverage.add(marker, pair.key);
        const key = withPrefixChanged(pair.key, rename);
        const reason = this.reasonToSkip(pair, key);
        if (reason !== undefined) {
          this.skipped.add(reason, pair.key);
          continue;
        }
        this.total += 1;
        this.leavesExport ||= !this.coverage.includes(pair.key);
        if (warning !== undefined && !(trimsNewline && warning === NUMBER_WITH_NEWLINE))
          this.warnings.add(warning, key);
        if (trimsNewline && pair.value.at(-1) === LINE_FEED && !isUtf8(pair.value))
          this.warnings.add(TRIMMED_BINARY, key);
      }
      progress.add(pairs.length);
    }
    // The keys on an export's first and last line lie outside its recorded range, so they were renamed. Read the input
    // again to check whether any other key is still in that range.
    if (this.coverage.hasRangeWithoutKeys)
      for await (const pairs of this.source.read()) for (const { key } of pairs) this.coverage.addKey(key);
  }

  /** Yields the pairs to import, with their final keys and values. */
  async *batches(skipped: SkippedKeys): AsyncGenerator<InputPair[], void> {
    const { rename, trimsNewline } = this.selection;
    let batch: InputPair[] = [];
    let bytes = 0;
    let count = 0;
    for await (const pairs of this.source.read())
      for (const pair of pairs) {
        const key = withPrefixChanged(pair.key, rename);
        const reason = this.reasonToSkip(pair, key);
        if (reason !== undefined) {
          skipped.add(reason, pair.key);
          continue;
        }
        const value = trimsNewline ? withoutNewline(pair.value) : pair.value;
        batch.push({ key, value, line: pair.line, expiry: pair.expiry });
        bytes += key.length + value.length;
        count += 1;
        if (batch.length < BATCH_KEYS && bytes < BATCH_BYTES) continue;
        yield batch;
        batch = [];
        bytes = 0;
      }
    if (count !== this.total)
      throw new CommandFailure(
        ExitCode.INCOMPLETE,
        "the input changed during the import; run the command again",
      );
    yield batch;
  }

  /** Returns true if the input shows that a key of the store should not exist. A doubtful key is added to `skipped`. */
  provesAbsent(entry: KvEntry, skipped: SkippedKeys): boolean {
    const { key } = entry;
    const { exclusions } = this.selection;
    const inputKey = this.inputKeyOf(key);
    if (this.keys.has(inputKey)) return false;
    if (exclusions.has(key) || exclusions.has(inputKey)) skipped.add(EXCLUDED, key);
    else if (this.source.tree?.isDirectory(inputKey) && expiryOf(entry) === "permanent")
      skipped.add(NOW_A_DIRECTORY, key);
    else if (!this.coverage.includes(inputKey) || this.source.tree?.provesAbsent(inputKey) === false)
      skipped.add(NOT_COVERED, key);
    else return true;
    return false;
  }

  /** Adds a warning for each empty subdirectory whose files would have been imported. Call it after `validate`. */
  noteEmptyDirectories(): void {
    for (const level of this.source.tree?.emptyLevels ?? []) {
      const key = withPrefixChanged(level, this.selection.rename);
      const pair = { key: level, value: Buffer.alloc(0), line: 0, expiry: "permanent" } as const;
      if (this.reasonToSkip(pair, key) === undefined) this.warnings.add(EMPTY_DIRECTORY, key);
    }
  }

  /** Whether the input has this key of the store. */
  has(key: Buffer): boolean {
    return this.keys.has(this.inputKeyOf(key));
  }

  /**
   * If a key of the store is `--prefix` followed by a key of the input, as `--add-prefix` would write it, returns whether
   * `--prefix` selects or skips that key of the input.
   */
  keyBehindPrefix(key: Buffer): "selected" | "skipped" | undefined {
    const { prefix, rename } = this.selection;
    const rest = key.subarray(prefix.length);
    if (rename.to.length > 0 || !this.has(rest)) return undefined;
    return startsWith(rest, prefix) ? "selected" : "skipped";
  }

  isBelowEmptyDirectory(key: Buffer): boolean {
    return this.source.tree?.isBelowEmptyDirectory(this.inputKeyOf(key)) === true;
  }

  /** Whether an imported key was added to an export whose prefix or exclusions leave it out. */
  isOutsideExport(key: Buffer): boolean {
    const inputKey = this.inputKeyOf(key);
    return !this.coverage.includes(inputKey) || this.source.tree?.isExcludedByExport(inputKey) === true;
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

  /** Returns the name that a key of the store has in the input. */
  inputKeyOf(key: Buffer): Buffer {
    const { rename } = this.selection;
    return withPrefixChanged(key, { from: rename.to, to: rename.from });
  }

  /** @param key  the pair's key after it is renamed */
  private reasonToSkip(pair: InputPair, key: Buffer): SkipReason | undefined {
    const { rename, prefix, exclusions, policy } = this.selection;
    if (!startsWith(pair.key, rename.from)) return NOT_STRIPPED;
    if (!startsWith(key, prefix)) return OUTSIDE_PREFIX;
    if (exclusions.has(pair.key) || exclusions.has(key)) return EXCLUDED;
    if (startsWith(pair.key, GATEWAY_PREFIX)) return GATEWAY_RECORD;
    if (key.length === 0 || key.length > KV_KEY_MAX) return INVALID_KEY;
    const reason = reasonToSkip(pair.expiry, policy);
    if (reason === HAD_LEASE) return EXPIRING;
    return reason ?? (pair.value.length > KV_VALUE_MAX ? VALUE_TOO_LARGE : pair.unfit);
  }
}

function withoutNewline(value: Buffer): Buffer {
  if (value.at(-1) !== LINE_FEED) return value;
  return value.subarray(0, value.at(-2) === 0x0d ? -2 : -1);
}
