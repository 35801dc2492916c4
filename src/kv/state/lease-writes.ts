import {
  KV_OPS_MAX,
  type KvLeaseGrantArgs,
  type KvLeaseGrantRes,
  type KvLeaseRenewArgs,
  type KvLeaseRenewRes,
  type KvLeaseRevokeArgs,
  type KvLeaseRevokeRes,
  KvStatus,
} from "../gen/kv.ts";
import { StoreLeaseKind } from "../gen/store.ts";
import { refusal } from "../refusal.ts";
import { toLatin1 } from "../store/latin1.ts";
import type { Lease } from "./lease.ts";
import { LEASES_LIMIT, type LeasedState } from "./leases.ts";

const { STORE_LEASE, STORE_LEASE_OF_KEYS } = StoreLeaseKind;

export const TOO_MANY_LEASES: string = `there are ${LEASES_LIMIT} leases already; try again when some have ended`;

export function grantLease(
  { leases, logTimeMs }: LeasedState,
  { lease, ttlMs, endsWithKeys }: KvLeaseGrantArgs,
): KvLeaseGrantRes["result"] {
  const id = toLatin1(lease);
  const known = leases.get(id);
  if (known !== undefined) leases.renew(known, logTimeMs, ttlMs);
  else if (leases.size >= LEASES_LIMIT) return refusal(KvStatus.KV_BUSY, TOO_MANY_LEASES);
  else leases.begin(id, endsWithKeys ? STORE_LEASE_OF_KEYS : STORE_LEASE, ttlMs, logTimeMs);
  return { status: KvStatus.KV_OK };
}

export function renewLeases(
  { leases, logTimeMs }: LeasedState,
  args: KvLeaseRenewArgs,
): KvLeaseRenewRes["result"] {
  const ttlMs = args.leases.map((id) => {
    const lease = leases.get(toLatin1(id));
    if (lease === undefined) return 0;
    leases.renew(lease, logTimeMs);
    return lease.ttlMs;
  });
  return { status: KvStatus.KV_OK, ok: { ttlMs } };
}

/** Each lease ends in a revision of its own. */
export function revokeLeases(
  state: LeasedState,
  { leases: ids, onlyLate }: KvLeaseRevokeArgs,
): KvLeaseRevokeRes["result"] {
  const ending = new Set<Lease>();
  let keys = 0;
  for (const id of ids) {
    const lease = state.leases.get(toLatin1(id));
    // The lease may have been renewed since it was found to be overdue.
    if (onlyLate) for (const late of state.leases.late(toLatin1(id), state.logTimeMs)) ending.add(late);
    else if (lease !== undefined) ending.add(lease);
  }
  for (const lease of ending) keys += lease.keys.length;
  if (keys > KV_OPS_MAX && ending.size > 1)
    return refusal(
      KvStatus.KV_TOO_LARGE,
      `${keys} keys would be deleted with these leases, and ${KV_OPS_MAX} can be at a time: revoke fewer`,
    );
  let deleted = 0;
  for (const lease of ending) deleted += endLease(state, lease);
  return { status: KvStatus.KV_OK, ok: { ended: ending.size, deleted } };
}

/** Returns how many keys are gone. */
function endLease({ store, leases }: LeasedState, lease: Lease): number {
  // Sorted, so that the order is the same on all servers, whenever they loaded their leases from a
  // checkpoint.
  const records = [...lease.keys].sort((a, b) => a - b);
  leases.end(lease);
  const changes = records.map((record) => {
    // This is still the key's latest record, which compaction never removes.
    const { key } = store.changes.at(record)!;
    return { at: store.locate(Uint8Array.from(key)), value: null };
  });
  if (changes.length > 0) store.changeTogether(changes);
  return changes.length;
}
