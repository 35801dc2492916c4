import type { KvPutOk } from "../gen/kv.ts";
import type { KvCallOptions, KvLeaseId } from "./call-options.ts";
import { KvCancelledError, KvConflictError, KvUncertainError } from "./errors.ts";
import type { KvBytes } from "./key-value-bytes.ts";
import type { KvLeases } from "./leases.ts";
import type { KvTransaction } from "./transaction.ts";

/**
 * A put that binds its key to a lease. KV_PUT has no lease argument, so this sends a transaction and returns
 * the result in the form of a put's.
 * @throws KvConflictError (the promise)
 */
export async function leasedPut(
  txn: KvTransaction,
  key: KvBytes,
  value: KvBytes,
  lease: KvLeaseId,
  ifRevision: number | undefined,
): Promise<KvPutOk> {
  const { branch, revision, results } =
    ifRevision === undefined
      ? await txn.get(key).put(key, value, { lease }).commit()
      : await txn
          .if(key)
          .hasRevision(ifRevision)
          .get(key)
          .put(key, value, { lease })
          .else()
          .get(key)
          .commit();
  const { modRevision: prevRevision = 0, keyVersion = 0 } = results[0] ?? {};
  if (branch === 1) throw new KvConflictError(prevRevision);
  return { revision, prevRevision, keyVersion: keyVersion + 1 };
}

/** A put with a lease of its own, which nobody renews. */
export async function expiringPut(
  leases: KvLeases,
  ttlMs: number,
  options: KvCallOptions,
  put: (lease: KvLeaseId) => Promise<KvPutOk>,
): Promise<KvPutOk> {
  const lease = await leases.grant(ttlMs, { ...options, keepAlive: false, endsWithKeys: true });
  try {
    return await put(lease);
  } catch (error) {
    // Where the key may have been put, it has to get its time.
    if (!(error instanceof KvUncertainError || error instanceof KvCancelledError)) await lease.end();
    throw error;
  }
}
