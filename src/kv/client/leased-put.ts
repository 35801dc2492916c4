import { KV_LEASE_MAX_MS, KV_LEASE_MIN_MS, type KvPutOk } from "../gen/kv.ts";
import { ArgumentError } from "./argument-error.ts";
import type { KvAddOptions, KvCallOptions } from "./call-options.ts";
import { KvCancelledError, KvConflictError, KvUncertainError } from "./errors.ts";
import type { KvBytes } from "./key-value-bytes.ts";
import type { KvLease, KvLeases } from "./leases.ts";
import { limitsOf } from "./read-arguments.ts";
import type { Binding, KvTransaction } from "./transaction.ts";

/**
 * A put that binds its key to a lease. KV_PUT has no lease argument, so this sends a transaction and returns
 * the result in the form of a put's.
 * @throws KvConflictError (the promise)
 */
export async function leasedPut(
  txn: KvTransaction,
  key: KvBytes,
  value: KvBytes,
  binding: Binding,
  ifRevision: number | undefined,
): Promise<KvPutOk> {
  const { branch, revision, results } =
    ifRevision === undefined
      ? await txn.get(key).put(key, value, binding).commit()
      : await txn.if(key).hasRevision(ifRevision).get(key).put(key, value, binding).else().get(key).commit();
  const { modRevision: prevRevision = 0, keyVersion = 0 } = results[0] ?? {};
  if (branch === 1) throw new KvConflictError(prevRevision);
  return { revision, prevRevision, keyVersion: keyVersion + 1 };
}

/** A write with a lease of its own, which nobody renews. */
export async function expiringPut<Result>(
  leases: KvLeases,
  ttlMs: number,
  options: KvCallOptions,
  put: (lease: KvLease) => Promise<Result>,
): Promise<Result> {
  const lease = await leases.grant(ttlMs, { ...options, keepAlive: false, endsWithKeys: true });
  try {
    return await put(lease);
  } catch (error) {
    // Where the key may have been put, it has to get its time.
    if (!(error instanceof KvUncertainError || error instanceof KvCancelledError)) await lease.end();
    throw error;
  }
}

/** Adds to a counter. If that creates it, it gets a lease of its own. */
export async function addExpiring(
  kv: { readonly leases: KvLeases; txn(options: KvCallOptions): KvTransaction },
  key: KvBytes,
  number: number,
  { ttlMs, ...options }: KvAddOptions,
): Promise<{ readonly revision: number; readonly results: readonly [number] }> {
  if (ttlMs === undefined) return kv.txn(options).add(key, number).commit();
  if (!(Number.isInteger(ttlMs) && ttlMs >= KV_LEASE_MIN_MS && ttlMs <= KV_LEASE_MAX_MS))
    throw new ArgumentError(`ttlMs must be between 2 seconds and 30 days; got ${ttlMs}`);
  const added = await kv.txn(options).if(key).exists().add(key, number).else().commit();
  if (added.branch === 0) return added;
  return expiringPut(kv.leases, ttlMs, limitsOf(options), async (lease) => {
    const created = kv.txn(options).if(key).isMissing().put(key, "0", { lease }).add(key, number);
    const done = await created.else().add(key, number).commit();
    if (done.branch === 1) await lease.end();
    return done;
  });
}
