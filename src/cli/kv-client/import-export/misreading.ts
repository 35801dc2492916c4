/** The check before `import --delete-others` deletes a key: its absence must not come from a misread input. */
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { rejection } from "../bulk/doubts.ts";
import type { SkippedKeys, SkipReason } from "../bulk/skipped-keys.ts";
import type { ImportInput } from "./import-input.ts";

/** A reason to doubt that a key should be deleted. */
interface Misreading extends SkipReason {
  readonly advice: string;
}

const BELOW_EMPTY_DIRECTORY: Misreading = {
  message: "the store has keys below a directory that is empty in the input",
  advice:
    "an empty directory may be a missing submodule or an unmounted volume; to delete its keys, remove the directory or add --assume-complete",
  isFailure: false,
};
const PREFIX_AS_FILTER: Misreading = {
  message: "the store has skipped keys of the input behind the prefix",
  advice:
    "--prefix only selects keys of a file; to put the whole file below the prefix, replace --prefix with --add-prefix; to import only that section, give the prefix to both --strip-prefix and --add-prefix instead",
  isFailure: false,
};

export interface ReadInput {
  readonly input: ImportInput;
  /** Whether `--format` was given. The keys of an export are absolute, so `--prefix` cannot be mistaken for it. */
  readonly isConfigFile: boolean;
  readonly assumeComplete: boolean;
}

/** Reads the keys of the store that the import may delete, from the start. */
export type StoreScan = () => AsyncIterable<{ readonly entries: readonly KvEntry[] }>;

export class MisreadingCheck {
  private readonly read: ReadInput;
  private readonly scan: StoreScan;
  private wasPrefixAdded: boolean | undefined;

  constructor(read: ReadInput, scan: StoreScan) {
    this.read = read;
    this.scan = scan;
  }

  /** Returns the reason why a key may only seem to be absent from the input, or undefined if there is none. */
  async reasonFor(key: Buffer): Promise<SkipReason | undefined> {
    const { input, isConfigFile, assumeComplete } = this.read;
    if (isConfigFile && input.keyBehindPrefix(key) === "skipped") {
      this.wasPrefixAdded ??= await this.storeHasFileBehindPrefix();
      if (this.wasPrefixAdded) return PREFIX_AS_FILTER;
    }
    return !assumeComplete && input.isBelowEmptyDirectory(key) ? BELOW_EMPTY_DIRECTORY : undefined;
  }

  /**
   * Whether the store has most of the file behind the prefix, as `--add-prefix` writes it. A section that overrides most of
   * its file's names looks similar. The store then has keys of the section under their own names, and none behind a second prefix.
   */
  private async storeHasFileBehindPrefix(): Promise<boolean> {
    const { input } = this.read;
    const behindPrefix = { selected: 0, skipped: 0 };
    let hasSection = false;
    for await (const { entries } of this.scan())
      for (const { key } of entries) {
        const kind = input.keyBehindPrefix(key);
        if (kind !== undefined) behindPrefix[kind] += 1;
        hasSection ||= input.has(key);
      }
    if (hasSection && behindPrefix.selected === 0) return false;
    return 2 * (behindPrefix.selected + behindPrefix.skipped) > input.totalWithoutPrefix;
  }
}

/** @throws CommandFailure USAGE if a plan's warnings include a misreading */
export function rejectMisreading(warnings: SkippedKeys): void {
  const found = [PREFIX_AS_FILTER, BELOW_EMPTY_DIRECTORY].find((one) => warnings.has(one));
  if (found !== undefined) throw rejection(found.advice);
}
