import { KV_ENTRIES, KV_WITH_VALUES, KvConsistency, KvStatus } from "../../gen/kv.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import type { ClientCore } from "../client-core.ts";

/** The time until a key expires, according to the leader of one Raft term. It is 0 for a key without a lease. */
export interface KeyExpiry {
  readonly leftMs: number;
  readonly term: number;
  readonly hasLease: boolean;
  readonly value: Uint8Array;
  /** The revision of the store at which the key was read. */
  readonly revision: number;
}

/** A smaller decrease could come from reading a renewed lease at a slightly later point of its cycle. */
const PROGRESS_MIN_MS = 1_000;

/** Returns undefined if the key does not exist. */
export async function readExpiry(
  core: ClientCore,
  key: Uint8Array,
  limits: KvCallOptions,
): Promise<KeyExpiry | undefined> {
  const delivery = core.delivery(KV_ENTRIES, limits);
  const { header, result } = await delivery.carryOut(KV_ENTRIES, {
    span: { start: key, end: key },
    flags: KV_WITH_VALUES,
    separator: 0,
    limit: 1,
    revision: 0,
    consistency: KvConsistency.KV_LINEARIZABLE,
    from: new Uint8Array(),
  });
  if (result.status !== KvStatus.KV_OK) throw delivery.refusal(result);
  const [entry] = result.ok.entries;
  return (
    entry && {
      leftMs: entry.leftMs,
      term: header.term,
      hasLease: entry.ttlMs > 0,
      value: entry.pair.value,
      revision: header.revision,
    }
  );
}

/** Returns the most time that the key may have left. An etcd gateway rounds that time down to whole seconds. */
export function mostLeftMs({ leftMs }: KeyExpiry): number {
  return leftMs % 1_000 === 0 ? leftMs + 1_000 : leftMs;
}

/** Whether the key's owner may be dead. Times of different terms are not comparable, because an election can restart a TTL. */
export function mayBeExpiring(before: KeyExpiry, after: KeyExpiry): boolean {
  return after.term !== before.term || after.leftMs <= before.leftMs - PROGRESS_MIN_MS;
}
