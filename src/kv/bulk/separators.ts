/** The checks of a prefix that does not end with a separator. Such a prefix is fine unless the plan shows otherwise. */
import type { Findings } from "./findings.ts";
import { type PrefixChange, startsWith } from "./key-prefix.ts";

/** The characters that commonly separate the levels of a key, the most likely first. */
const SEPARATORS = Buffer.from("/:.");
const SLASH = 0x2f;

export function endsInName(prefix: Buffer): boolean {
  return /[\p{L}\p{N}]$/u.test(prefix.toString());
}

/** Whether a renaming appends whole names to a name, as the prefix `cfg` turns `port` into `cfgport`. */
export function joinsNames({ from, to }: PrefixChange): boolean {
  return endsInName(to) && (from.length === 0 || from.at(-1) === SLASH);
}

/** Whether a renamed key has its separator twice, as replacing `stg` with `prod/` turns `stg/port` into `prod//port`. */
export function doublesSeparator({ from, to }: PrefixChange, renamed: Buffer): boolean {
  const last = to.at(-1);
  return last !== undefined && renamed[to.length] === last && SEPARATORS.includes(last) && endsInName(from);
}

/** Whether a key continues with a name after a prefix of `length` bytes. */
export function continuesName(key: Buffer, length: number): boolean {
  return /^[\p{L}\p{N}]/u.test(key.toString("utf8", length));
}

/**
 * Finds the changes that reach a sibling of a prefix, as `cfg` reaches `cfg-dev/a`. If any key is in the prefix's own level,
 * such as `cfg/`, every key beside that level is a sibling. Otherwise only the keys in other levels are, so that `job`
 * can select `job1` and `job2`.
 */
export class SiblingCheck {
  private readonly prefix: Buffer | undefined;
  /** The bytes that follow the prefix in any key. */
  private readonly followers = new Set<number>();
  /** One changed key for each byte that follows the prefix. A key in a level is preferred. */
  private readonly changed = new Map<number, Buffer>();

  /** @param prefix  undefined if the keys are not text, or were not selected by a prefix */
  constructor(prefix: Buffer | undefined) {
    this.prefix = prefix !== undefined && endsInName(prefix) ? prefix : undefined;
  }

  add(key: Buffer, isChanged: boolean): void {
    const { prefix } = this;
    if (prefix === undefined || key.length <= prefix.length || !startsWith(key, prefix)) return;
    const follower = key[prefix.length]!;
    this.followers.add(follower);
    if (!isChanged) return;
    const known = this.changed.get(follower);
    if (known === undefined || (!this.isInLevel(known) && this.isInLevel(key)))
      this.changed.set(follower, Buffer.from(key));
  }

  /** Examples of the changed keys that are siblings. */
  get reached(): Buffer[] {
    const separator = SEPARATORS.find((byte) => this.followers.has(byte));
    return [...this.changed]
      .filter(([follower, key]) => (separator === undefined ? this.isInLevel(key) : follower !== separator))
      .map(([, key]) => key);
  }

  report(findings: Findings, reason: "sibling" | "siblingOfExport" = "sibling"): void {
    for (const key of this.reached) findings.add(reason, key);
  }

  private isInLevel(key: Buffer): boolean {
    return key.includes(SLASH, this.prefix!.length);
  }
}
