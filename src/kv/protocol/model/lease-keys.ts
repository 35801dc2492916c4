import { partitionPoint } from "../../../base/partition-point.ts";
import {
  KV_LEASE_KEYS_MAX,
  type KvLeaseKeysArgs,
  type KvLeaseKeysOk,
  type KvLeaseState,
} from "../../gen/kv.ts";
import type { KeySpan } from "../arguments.ts";

const NO_KEY = new Uint8Array(0);

/** A part of a sorted list of keys. */
interface Stretch {
  readonly first: number;
  readonly end: number;
}

/**
 * Builds the result of KV_LEASE_KEYS. The permissions have narrowed the spans, so `next` is never a hidden key.
 * @param all  the lease's keys, sorted
 * @param limitBytes  the size after which a page ends
 */
export function leaseKeysPage(
  times: Omit<KvLeaseState, "keys">,
  all: readonly Uint8Array[],
  { spans, from }: KvLeaseKeysArgs,
  limitBytes: number,
): KvLeaseKeysOk {
  const visible = stretchesOf(all, spans);
  const hidden = visible.reduce((rest, { first, end }) => rest - (end - first), all.length);
  const keys: Uint8Array[] = [];
  const page = { state: { ...times, keys: all.length }, hidden, keys };
  const resumed = rankOf(all, from);
  let bytes = 0;
  for (const { first, end } of visible)
    for (let at = Math.max(first, resumed); at < end; at++) {
      const key = all[at]!;
      if (keys.length === KV_LEASE_KEYS_MAX || bytes >= limitBytes) return { ...page, next: key };
      keys.push(key);
      bytes += key.length;
    }
  return { ...page, next: NO_KEY };
}

/** Returns the parts of the sorted keys that lie in any of the spans, in order and without overlaps. */
function stretchesOf(keys: readonly Uint8Array[], spans: readonly KeySpan[]): Stretch[] {
  let covered = 0;
  return spans
    .map(({ start, end }) => ({
      first: rankOf(keys, start),
      end: end.length === 0 ? keys.length : rankOf(keys, end),
    }))
    .sort((a, b) => a.first - b.first)
    .map(({ first, end }) => {
      const uncovered = Math.max(first, covered);
      covered = Math.max(uncovered, end);
      return { first: uncovered, end: covered };
    });
}

function rankOf(keys: readonly Uint8Array[], key: Uint8Array): number {
  return partitionPoint(keys, (other) => Buffer.compare(other, key) < 0);
}
