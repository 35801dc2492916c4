import type { Findings } from "../findings.ts";
import { startsWith } from "../key-prefix.ts";
import type { ImportInput, Selection } from "./import-input.ts";

/**
 * Detects a prefix that selects a section of a configuration file, although it was meant to be added to the file's names.
 * The import would then delete the rest of the file from the store.
 *
 * The sign is that the store has most of the file behind the prefix. A section that overrides most of its file's names looks
 * similar. The store then has keys of the section under their own names, and none behind a second prefix.
 */
export class PrefixMisreading {
  private readonly input: ImportInput;
  private readonly selection: Selection;
  /** The keys to delete that are the prefix followed by a name outside the section. */
  private readonly endangered: Buffer[] = [];
  private keysBehindPrefix = 0;
  private hasSection = false;
  private hasSectionBehindPrefix = false;

  constructor(input: ImportInput, selection: Selection) {
    this.input = input;
    this.selection = selection;
  }

  /** Records a key of the store that has the prefix. */
  add(key: Buffer, isDeleted: boolean): void {
    const { prefix, rename } = this.selection;
    const rest = key.subarray(prefix.length);
    this.hasSection ||= this.input.has(key);
    if (rename.to.length > 0 || !this.input.has(rest)) return;
    this.keysBehindPrefix += 1;
    if (startsWith(rest, prefix)) this.hasSectionBehindPrefix = true;
    else if (isDeleted) this.endangered.push(key);
  }

  /** @param fileKeys  the number of keys in the whole file */
  report(findings: Findings, fileKeys: number): void {
    if (this.hasSection && !this.hasSectionBehindPrefix) return;
    if (2 * this.keysBehindPrefix <= fileKeys) return;
    for (const key of this.endangered) findings.add("prefixAsFilter", key);
  }
}
