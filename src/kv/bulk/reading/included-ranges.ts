/**
 * Keeps reads away from excluded keys. An exclusion pattern matches at any depth, so it does not translate into key
 * ranges. Excluded ranges are therefore found in the user's denials, and among the levels that a listing enters.
 */
import { boundsOf } from "../../client/arguments/read-arguments.ts";
import type { KvSpanOptions } from "../../client/keys/transaction.ts";
import { KV_MAY_READ, type KvRight } from "../../gen/kv.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { endOfPrefix } from "../../protocol/key-prefix.ts";
import { Allowance, isBefore } from "../../protocol/model/allowance.ts";
import type { BulkClient, EntryPage, PageOptions, StoreReader } from "./store-reader.ts";

/** Returns true if every key that starts with the prefix is excluded. */
export type ExcludesAll = (prefix: Buffer) => boolean;

const SLASH = 0x2f;

/** Returns the sorted parts of a key range that remain without the excluded prefixes that the user may not read. */
export async function includedRanges(
  kv: BulkClient,
  selected: KvSpanOptions,
  excludesAll: ExcludesAll,
): Promise<KeySpan[]> {
  const span = boundsOf(selected);
  const isExcludedDenial = (right: KvRight): boolean =>
    right.denied &&
    isBefore(right.start, span) &&
    isBefore(span.start, right) &&
    excludesAll(commonPrefixOf(right));
  const denials = (await kv.access.whoami()).rights.filter(isExcludedDenial);
  const everything = { ...span, who: "", denied: false, may: KV_MAY_READ };
  const parts = new Allowance([everything, ...denials]).readableParts(span);
  // If the whole range is denied, keep it, so that the server reports the denial.
  return parts.length === 0 ? [span] : parts;
}

/**
 * Reads sorted key ranges at one revision. If a page ends in an excluded level, the rest of that level is not read.
 * The pages can still contain excluded keys.
 */
export async function* pagesOfRanges(
  reader: StoreReader,
  ranges: readonly KeySpan[],
  options: Omit<PageOptions, keyof KvSpanOptions>,
  excludesAll: ExcludesAll = () => false,
): AsyncGenerator<EntryPage, void> {
  const unread = [...ranges];
  let { revision = 0 } = options;
  while (unread.length > 0) {
    const range = unread.shift()!;
    for await (const page of reader.pages({ ...options, ...range, revision })) {
      revision ||= page.revision;
      // The store is still empty. A further read at revision 0 would see later writes.
      if (revision === 0) return yield page;
      const last = page.more ? page.entries.at(-1)?.key : undefined;
      const level = last && levelsOf(last).find(excludesAll);
      if (level === undefined) {
        yield { ...page, more: page.more || unread.length > 0 };
        continue;
      }
      const start = endOfPrefix(level);
      if (isBefore(start, range)) unread.unshift({ start, end: range.end });
      yield { ...page, more: unread.length > 0 };
      break;
    }
  }
}

/** Returns the longest prefix that all keys of a range share. */
function commonPrefixOf({ start, end }: KeySpan): Buffer {
  const containsRange = (prefix: Uint8Array): boolean =>
    end.length > 0 && Buffer.compare(end, endOfPrefix(prefix)) <= 0;
  let length = start.length;
  while (length > 0 && !containsRange(start.subarray(0, length))) length -= 1;
  return Buffer.from(start.subarray(0, length));
}

/** Returns the prefixes of a key that end with a slash, shortest first. */
export function levelsOf(key: Buffer): Buffer[] {
  return [...key.keys()].filter((at) => key[at] === SLASH).map((at) => key.subarray(0, at + 1));
}
