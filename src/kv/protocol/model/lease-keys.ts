import {
  KV_LEASE_KEYS_MAX,
  type KvLeaseKeysArgs,
  type KvLeaseKeysOk,
  type KvLeaseState,
} from "../../gen/kv.ts";
import { isBefore } from "./allowance.ts";

const NO_KEY = new Uint8Array(0);

/**
 * Builds the result of KV_LEASE_KEYS. The permissions have narrowed the spans, so `next` is never a hidden key.
 * @param all  the lease's keys, in any order
 * @param limitBytes  the size after which a page ends
 */
export function leaseKeysPage(
  times: Omit<KvLeaseState, "keys">,
  all: readonly Uint8Array[],
  { spans, from }: KvLeaseKeysArgs,
  limitBytes: number,
): KvLeaseKeysOk {
  const visible = all.filter((key) =>
    spans.some((span) => Buffer.compare(key, span.start) >= 0 && isBefore(key, span)),
  );
  const remaining = visible.filter((key) => Buffer.compare(key, from) >= 0).sort(Buffer.compare);
  const keys: Uint8Array[] = [];
  let bytes = 0;
  for (const key of remaining) {
    keys.push(key);
    bytes += key.length;
    if (keys.length === KV_LEASE_KEYS_MAX || bytes >= limitBytes) break;
  }
  return {
    state: { ...times, keys: all.length },
    hidden: all.length - visible.length,
    keys,
    next: remaining[keys.length] ?? NO_KEY,
  };
}
