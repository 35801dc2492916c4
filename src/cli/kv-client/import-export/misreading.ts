/** The check before `import --delete-others` deletes a key: its absence must not come from a misread input. */
import type { KvEntry } from "../../../kv/client/keys/entries.ts";
import { rejection } from "../bulk/doubts.ts";
import type { SkippedKeys, SkipReason } from "../bulk/skipped-keys.ts";
import type { ConfigWarnings } from "../config-files/config-warnings.ts";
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
const COMMENT_IN_NAME: Misreading = {
  message: "the store has keys that a comment may hide in the input",
  advice:
    "a comment has become part of a key; use --format=json for JSON, start comments with # in YAML, or put such a key in quotes",
  isFailure: false,
};

export interface ReadInput {
  readonly input: ImportInput;
  readonly configWarnings: ConfigWarnings;
  readonly assumeComplete: boolean;
}

/** Reads the keys of the store that the import may delete, from the start. */
export type StoreScan = () => AsyncIterable<{ readonly entries: readonly KvEntry[] }>;

export class MisreadingCheck {
  private readonly read: ReadInput;
  private readonly scan: StoreScan;
  private hasOnlySection: boolean | undefined;

  constructor(read: ReadInput, scan: StoreScan) {
    this.read = read;
    this.scan = scan;
  }

  /** Returns the reason why a key may only seem to be absent from the input, or undefined if there is none. */
  async reasonFor(key: Buffer): Promise<SkipReason | undefined> {
    const { input, configWarnings, assumeComplete } = this.read;
    if (configWarnings.mayCommentHide(input.inputKeyOf(key))) return COMMENT_IN_NAME;
    if (input.keyBehindPrefix(key) === "skipped") {
      this.hasOnlySection ??= await this.storeHasOnlySection();
      if (!this.hasOnlySection) return PREFIX_AS_FILTER;
    }
    return !assumeComplete && input.isBelowEmptyDirectory(key) ? BELOW_EMPTY_DIRECTORY : undefined;
  }

  /**
   * Whether earlier imports have selected the same section. The store then has keys of the section under their own names,
   * and none behind a second prefix. A name that also occurs outside the section is then a coincidence.
   */
  private async storeHasOnlySection(): Promise<boolean> {
    const { input } = this.read;
    let hasSection = false;
    for await (const { entries } of this.scan())
      for (const { key } of entries) {
        if (input.has(key)) hasSection = true;
        else if (input.keyBehindPrefix(key) === "selected") return false;
      }
    return hasSection;
  }
}

/** @throws CommandFailure USAGE if a plan's warnings include a misreading */
export function rejectMisreading(warnings: SkippedKeys): void {
  const found = [COMMENT_IN_NAME, PREFIX_AS_FILTER, BELOW_EMPTY_DIRECTORY].find((one) => warnings.has(one));
  if (found !== undefined) throw rejection(found.advice);
}
