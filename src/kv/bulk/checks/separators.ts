/** The checks of a prefix that does not end with a separator. Such a prefix is fine unless the plan shows otherwise. */
import { hasCode, isForbidden } from "../../client/calls/try-failure.ts";
import type { KvClient } from "../../client/kv-client.ts";
import { endOfPrefix } from "../../protocol/key-prefix.ts";
import type { Findings } from "../base/findings.ts";
import { type PrefixChange, startsWith } from "../base/key-prefix.ts";

/** The characters that commonly separate the levels of a key, the most likely first. */
const SEPARATORS = Buffer.from("/:.");
/** The bytes at which a separator's keys begin or end, in ascending order. */
const BOUNDARIES = [...SEPARATORS].flatMap((byte) => [byte, byte + 1]).sort((a, b) => a - b);
const SLASH = 0x2f;

export function endsInName(prefix: Buffer): boolean {
  return /[\p{L}\p{N}]$/u.test(prefix.toString());
}

/** Whether a renaming appends a whole name to a name, as the prefix `cfg` turns `port` into `cfgport`. */
export function joinsNames({ from, to }: PrefixChange, renamed: Buffer): boolean {
  const isWholeName = from.length === 0 || from.at(-1) === SLASH;
  return isWholeName && endsInName(to) && /^[\p{L}\p{N}]/u.test(renamed.toString("utf8", to.length));
}

/** Whether a renamed key has its separator twice, as replacing `stg` with `prod/` turns `stg/port` into `prod//port`. */
export function doublesSeparator({ from, to }: PrefixChange, renamed: Buffer): boolean {
  const last = to.at(-1);
  return last !== undefined && renamed[to.length] === last && SEPARATORS.includes(last) && endsInName(from);
}

/**
 * Finds the changes that reach a sibling of a prefix, as `cfg` reaches `cfg-dev/a`. A prefix has siblings only if some key is
 * in its own level, such as `cfg/`. So `events/2026-01` can select the days of a month.
 */
export class SiblingCheck {
  private readonly prefix: Buffer | undefined;
  /** The bytes that follow the prefix in any key. */
  private readonly followers = new Set<number>();
  /** One changed key for each byte that follows the prefix. */
  private readonly changed = new Map<number, Buffer>();

  /** @param prefix  undefined if the keys were not selected by a prefix, or if it is not to be checked */
  constructor(prefix: Buffer | undefined) {
    this.prefix = prefix !== undefined && endsInName(prefix) ? prefix : undefined;
  }

  add(key: Buffer, isChanged: boolean): void {
    const { prefix } = this;
    if (prefix === undefined || key.length <= prefix.length || !startsWith(key, prefix)) return;
    const follower = key[prefix.length]!;
    this.followers.add(follower);
    if (isChanged) this.changed.getOrInsertComputed(follower, () => Buffer.from(key));
  }

  /** Adds one stored key from each level and from each gap beside them. Keys that the user cannot read are no evidence. */
  async addStored(kv: Pick<KvClient, "list">, isChanged: boolean, withLocks = false): Promise<void> {
    const { prefix } = this;
    if (prefix === undefined) return;
    try {
      for (let follower: number | undefined = 0; follower !== undefined;) {
        const start = Buffer.concat([prefix, Buffer.of(follower)]);
        const pages = await Array.fromAsync(
          kv.list({ start, end: endOfPrefix(prefix), limit: 1, withLocks }),
        );
        const [first] = pages.flatMap(({ entries }) => entries);
        if (first === undefined) return;
        this.add(first.key, isChanged);
        follower = BOUNDARIES.find((byte) => byte > first.key[prefix.length]!);
      }
    } catch (error) {
      if (!isForbidden(error) && !hasCode(error, "TOO_LARGE")) throw error;
    }
  }

  /** Examples of the changed keys that are siblings. */
  get reached(): Buffer[] {
    const separator = SEPARATORS.find((byte) => this.followers.has(byte));
    if (separator === undefined) return [];
    return [...this.changed].filter(([follower]) => follower !== separator).map(([, key]) => key);
  }

  report(findings: Findings): void {
    for (const key of this.reached) findings.add("sibling", key);
  }
}
