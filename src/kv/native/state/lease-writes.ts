import {
  KV_OPS_MAX,
  type KvLeaseGrantArgs,
  type KvLeaseGrantRes,
  type KvLeaseRenewArgs,
  type KvLeaseRenewRes,
  type KvLeaseRevokeArgs,
  type KvLeaseRevokeRes,
  KvStatus,
} from "../../gen/kv.ts";
import { StoreLeaseKind } from "../../gen/store.ts";
import { violated } from "../../platform/invariant.ts";
import { GRANTORS_LEVEL, LATE_TWINS_LEVEL } from "../../protocol/feature-level.ts";
import type { Access } from "../../protocol/model/access.ts";
import { type Decision, Effect } from "../../protocol/model/decision.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { grantorOf, isGrantor, NO_GRANTOR } from "../../protocol/model/lease-rights.ts";
import type { KeyChange } from "../../protocol/model/pairs.ts";
import { refusal } from "../../protocol/refusal.ts";
import type { Lease } from "./lease.ts";
import type { LeasedState } from "./leases.ts";
import { LEASES_LIMIT } from "./limits.ts";

const { STORE_LEASE, STORE_LEASE_OF_KEYS } = StoreLeaseKind;

// Sessions store this message, so it must never be reworded (see `frozen-texts.ts`).
export const TOO_MANY_LEASES: string = `there are ${LEASES_LIMIT} leases already; try again when some have ended`;

const SHORTENED_BY_OTHER = "another user has granted this lease, and only that user can shorten its TTL";

/** @param user  the caller, or an empty string if it has no certificate */
export function grantLease(
  { leases, logTimeMs, featureLevel, access }: LeasedState & { readonly access: Access },
  { lease, ttlMs, endsWithKeys }: KvLeaseGrantArgs,
  user: string,
): Decision<KvLeaseGrantRes["result"]> {
  const id = toLatin1(lease);
  const known = leases.get(id);
  if (known === undefined && leases.size >= LEASES_LIMIT) return refusal(KvStatus.KV_BUSY, TOO_MANY_LEASES);
  // A shorter TTL would end the lease as surely as a revocation.
  if (known !== undefined && ttlMs < known.ttlMs && !access.isOpen && !isGrantor(user, known.grantor))
    return refusal(KvStatus.KV_INVALID, SHORTENED_BY_OTHER);
  const grantor = featureLevel >= GRANTORS_LEVEL ? grantorOf(user) : NO_GRANTOR;
  return new Effect({ status: KvStatus.KV_OK }, () => {
    if (known !== undefined) leases.renew(known, logTimeMs, ttlMs);
    else leases.begin(id, endsWithKeys ? STORE_LEASE_OF_KEYS : STORE_LEASE, ttlMs, logTimeMs, grantor);
  });
}

export function renewLeases(
  { leases, logTimeMs }: LeasedState,
  args: KvLeaseRenewArgs,
): Decision<KvLeaseRenewRes["result"]> {
  const found = args.leases.map((id) => leases.get(toLatin1(id)));
  const ttlMs = found.map((lease) => lease?.ttlMs ?? 0);
  return new Effect({ status: KvStatus.KV_OK, ok: { ttlMs } }, () => {
    for (const lease of found) if (lease !== undefined) leases.renew(lease, logTimeMs);
  });
}

/** Counts the keys of the leases that a request revokes. Each key is found in its record. */
export function keysOfLeases({ leases }: LeasedState, { leases: ids }: KvLeaseRevokeArgs): number {
  return ids.reduce((keys, id) => keys + (leases.get(toLatin1(id))?.keyCount ?? 0), 0);
}

/** Decides a request to revoke leases. The keys of each lease are deleted in a separate revision. */
export function revokeLeases(
  { store, leases, logTimeMs, featureLevel }: LeasedState,
  { leases: ids, onlyLate }: KvLeaseRevokeArgs,
): Decision<KvLeaseRevokeRes["result"]> {
  const ending = new Map<number, Lease>();
  let keys = 0;
  for (const id of ids) {
    // With `onlyLate`, revoke a lease only if it is still overdue. It may have been renewed since
    // this request was proposed.
    const found = onlyLate ? leases.late(toLatin1(id), logTimeMs) : [leases.get(toLatin1(id))];
    for (const lease of found) if (lease !== undefined) ending.set(lease.row, lease);
  }
  for (const lease of ending.values()) keys += lease.keyCount;
  // The limit on deleted keys is waived if the request cannot be split. A single id can name two leases: a client's and
  // a lock entry's.
  const isIndivisible = ending.size === 1 || (ids.length === 1 && featureLevel >= LATE_TWINS_LEVEL);
  if (keys > KV_OPS_MAX && !isIndivisible)
    return refusal(
      KvStatus.KV_TOO_LARGE,
      `${keys} keys would be deleted with these leases, and ${KV_OPS_MAX} can be at a time: revoke fewer`,
    );
  store.changes.expect(() =>
    [...ending.values()].flatMap((lease) => leases.keysOf(lease).toSorted((a, b) => a - b)),
  );
  const deletions = [...ending.values()].map(
    (lease) => [lease, deletionsOf(store, leases.keysOf(lease))] as const,
  );
  return new Effect({ status: KvStatus.KV_OK, ok: { ended: ending.size, deleted: keys } }, () => {
    for (const [lease, changes] of deletions) {
      if (onlyLate && logTimeMs < lease.deadlineMs)
        violated("a lease never expires before its deadline", { logTimeMs, deadlineMs: lease.deadlineMs });
      leases.end(lease);
      store.changeTogether(changes);
    }
  });
}

/**
 * Returns the deletions of a lease's keys. They are sorted, so that the order is the same on all servers, whenever each
 * loaded its leases from a checkpoint.
 */
function deletionsOf(store: LeasedState["store"], keys: readonly number[]): KeyChange[] {
  return keys.toSorted((a, b) => a - b).map((record) => ({ at: store.locateByRecord(record), value: null }));
}
