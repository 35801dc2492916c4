import { basename, resolve } from "node:path";
import type { Findings } from "../base/findings.ts";
import { startsWith } from "../base/key-prefix.ts";
import { KeySet } from "../base/key-set.ts";
import type { ImportInput, Selection } from "./import-input.ts";

const SLASH = 0x2f;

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

/**
 * Detects a directory above or below the one that the prefix stands for. The import would then delete the keys, and write
 * them again at another level.
 *
 * A directory is too high if its paths repeat the end of the prefix, and too low if the keys have its name behind the prefix.
 * The evidence is that keys would move in this way, and that none would stay except for names that both levels have.
 */
export class LevelMisreading {
  private readonly input: ImportInput;
  private readonly prefix: Buffer;
  /** The prefix, followed by the name of the directory as a level. */
  private readonly lower: Buffer;
  /** The position of each level in the prefix. */
  private readonly levels: number[];
  private readonly isNamedAfterPrefix: boolean;
  private readonly moved: Buffer[] = [];
  /** The keys that the input has only at their own level. */
  private readonly kept = new KeySet();
  private keptCount = 0;
  /** The new names of the keys that would move up. */
  private readonly raised: Buffer[] = [];

  constructor(input: ImportInput, directory: string) {
    const prefix = input.scope;
    const name = Buffer.from(`${basename(resolve(directory))}/`);
    this.input = input;
    this.prefix = prefix;
    this.lower = Buffer.concat([prefix, name]);
    this.levels = [...prefix.keys()].filter((at) => at === 0 || prefix[at - 1] === SLASH);
    this.isNamedAfterPrefix = prefix.subarray(this.levels.at(-1)).equals(name);
  }

  /** Records a key of the store that has the prefix. */
  add(key: Buffer, isDeleted: boolean): void {
    if (this.isNamedAfterPrefix) return;
    const { input, prefix, lower, levels } = this;
    const nameFrom = (at: number): Buffer => Buffer.concat([prefix, key.subarray(at)]);
    const isRaised = startsWith(key, lower) && input.has(nameFrom(lower.length));
    if (isRaised) this.raised.push(nameFrom(lower.length));
    if (isRaised || levels.some((at) => input.has(nameFrom(at)))) {
      if (isDeleted) this.moved.push(Buffer.from(key));
    } else if (input.has(key) && this.kept.add(key)) this.keptCount += 1;
  }

  report(findings: Findings): void {
    if (this.keptCount > this.raised.filter((key) => this.kept.has(key)).length) return;
    for (const key of this.moved) findings.add("otherLevel", key);
  }
}
