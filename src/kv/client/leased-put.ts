import { KV_LEASE_MAX_MS, KV_LEASE_MIN_MS, type KvPutOk } from "../gen/kv.ts";
import { ArgumentError } from "./argument-error.ts";
import type { KvAddOptions, KvCallOptions, KvWriteOptions } from "./call-options.ts";
import {
  KvCancelledError,
  KvConditionsError,
  KvConflictError,
  KvDeniedError,
  KvUncertainError,
} from "./errors.ts";
import type { KvBytes } from "./key-value-bytes.ts";
import type { KvLease, KvLeases } from "./leases.ts";
import { limitsOf } from "./read-arguments.ts";
import type { Binding, KvTransaction } from "./transaction.ts";

/** The part of `KvClient` that these writes use. */
interface Writer {
  readonly leases: KvLeases;
  txn(options: KvCallOptions): KvTransaction;
  put(key: KvBytes, value: KvBytes, options: KvWriteOptions): Promise<KvPutOk>;
}

/** A put that KV_PUT cannot express, because it involves a lease or requires that the key exists. */
interface LeasedPut {
  readonly key: KvBytes;
  readonly value: KvBytes;
  readonly binding: Binding;
  /** The revision that the key must have, or "exists" for any revision. */
  readonly condition: number | "exists" | undefined;
}

/** No key ever has this revision. */
const IMPOSSIBLE_REVISION = Number.MAX_SAFE_INTEGER;

/**
 * Sends a put as a transaction, and returns the result in the form of KV_PUT's.
 * @throws KvConflictError (the promise)
 */
export async function leasedPut(kv: Writer, put: LeasedPut, limits: KvCallOptions): Promise<KvPutOk> {
  const { key, value, binding, condition } = put;
  const txn = withCondition(kv.txn(limits), put).get(key).put(key, value, binding);
  try {
    const { branch, revision, results } = await (condition === undefined
      ? txn
      : txn.else().get(key)
    ).commit();
    const { modRevision: prevRevision = 0, keyVersion = 0 } = results[0] ?? {};
    if (branch === 1) throw new KvConflictError(prevRevision);
    return { revision, prevRevision, keyVersion: keyVersion + 1 };
  } catch (error) {
    if (!(error instanceof KvDeniedError)) throw error;
    return putWithoutReading(kv, put, limits);
  }
}

/** For a caller that may write the key but not read it. The numbers that only a read would reveal are NaN. */
async function putWithoutReading(kv: Writer, put: LeasedPut, limits: KvCallOptions): Promise<KvPutOk> {
  const { key, value, binding, condition } = put;
  try {
    const { revision } = await withCondition(kv.txn(limits), put).put(key, value, binding).commit();
    const prevRevision = typeof condition === "number" ? condition : Number.NaN;
    return { revision, prevRevision, keyVersion: condition === 0 ? 1 : Number.NaN };
  } catch (error) {
    if (!(error instanceof KvConditionsError)) throw error;
    if (condition === "exists") throw new KvConflictError(0);
    // This always fails, with a KvConflictError that has the key's revision.
    return kv.put(key, "", { ...limits, ifRevision: IMPOSSIBLE_REVISION });
  }
}

function withCondition(txn: KvTransaction, { key, condition }: LeasedPut): KvTransaction {
  if (condition === undefined) return txn;
  return condition === "exists" ? txn.if(key).exists() : txn.if(key).hasRevision(condition);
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
    // If the put may have been applied, revoking the lease would delete the key early.
    if (!(error instanceof KvUncertainError || error instanceof KvCancelledError)) await lease.end();
    throw error;
  }
}

/** Adds to a counter. A missing key is created with its own lease (`ttlMs`), is an error (`ifExists`), or is created without a lease. */
export async function addExpiring(
  kv: Writer,
  key: KvBytes,
  number: number,
  { ttlMs, ifExists, ...options }: KvAddOptions,
): Promise<{ readonly revision: number; readonly results: readonly [number] }> {
  if (ifExists && ttlMs !== undefined)
    throw new ArgumentError("ifExists cannot be combined with ttlMs, which applies only to a new key");
  if (ttlMs === undefined && !ifExists) return kv.txn(options).add(key, number).commit();
  if (
    ttlMs !== undefined &&
    !(Number.isInteger(ttlMs) && ttlMs >= KV_LEASE_MIN_MS && ttlMs <= KV_LEASE_MAX_MS)
  )
    throw new ArgumentError(`ttlMs must be between 2 seconds and 30 days; got ${ttlMs}`);
  const added = await kv.txn(options).if(key).exists().add(key, number).else().commit();
  if (added.branch === 0) return added;
  if (ttlMs === undefined) throw new KvConflictError(0);
  return expiringPut(kv.leases, ttlMs, limitsOf(options), async (lease) => {
    const created = kv.txn(options).if(key).isMissing().put(key, "0", { lease }).add(key, number);
    const done = await created.else().add(key, number).commit();
    if (done.branch === 1) await lease.end();
    return done;
  });
}
