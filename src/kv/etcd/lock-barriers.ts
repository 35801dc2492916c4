/*
 * Keeps locks exclusive during the grace period after a restore (ADR 46). A barrier is an entry in a lock's queue that
 * has no owner and expires with the grace period. Gateways of every version wait behind it like behind any holder.
 */

import type { RequestOp } from "../gen/etcd.ts";
import { type KvLockResult, type KvPair, KvStatus } from "../gen/kv.ts";
import { refusal } from "../protocol/refusal.ts";
import type { EtcdClient } from "./client.ts";
import { isPresent } from "./compares.ts";
import { unless } from "./errors.ts";
import type { EtcdCall } from "./etcd-call.ts";
import { forEachLockEntry, indexOp } from "./lock-index.ts";
import type { LockValidity } from "./lock-validity.ts";
import { type OwnLeases, ttlSeconds } from "./own-leases.ts";
import { BARRIER_MARGIN_MS } from "./policy.ts";
import { TXN } from "./protocol.ts";
import type { GracePeriod, RestoreGuard } from "./restore-guard.ts";

export interface BarrierParts {
  readonly etcd: EtcdClient;
  readonly leases: OwnLeases;
  readonly restores: RestoreGuard;
  readonly validity: LockValidity;
}

/** The value of a barrier, which clients show as the lock's holder. */
const BARRIER_VALUE = Buffer.from("nobody (etcd was restored)");

const LOST_IN_RESTORE: KvLockResult = refusal(
  KvStatus.KV_GONE,
  "the place in the queue is lost, because etcd was restored",
);

export function isBarrier({ value }: KvPair): boolean {
  return BARRIER_VALUE.equals(value);
}

/** Returns the response to a request for a lock that does not want to wait for the end of the grace period. */
export function locksPaused({ etcd }: BarrierParts, { endsMs }: GracePeriod): KvLockResult {
  const seconds = Math.max(1, ttlSeconds(endsMs - etcd.clock.nowMs()));
  return refusal(
    KvStatus.KV_CONFLICT,
    `etcd was restored, and an earlier holder may still be working; try again in ${seconds} s`,
  );
}

/** Grants a lease for the rest of the grace period, and returns the operations that make `key` a barrier. */
export async function barrierAt(
  { etcd, leases }: BarrierParts,
  call: EtcdCall,
  key: Uint8Array,
  { endsMs }: GracePeriod,
): Promise<RequestOp[]> {
  const ttlMs = Math.max(0, endsMs - etcd.clock.nowMs()) + BARRIER_MARGIN_MS;
  const lease = await leases.grant(call, "place", ttlMs);
  return [{ put: { key, value: BARRIER_VALUE, lease } }, indexOp(key, lease)];
}

/**
 * Turns the backup's entries into barriers if they would outlast the grace period. Their owners may have finished long
 * ago, so nobody else would remove them. Rejects with `Refused`.
 */
export async function shortenVoidEntries(parts: BarrierParts, grace: GracePeriod): Promise<void> {
  const { etcd } = parts;
  await forEachLockEntry(parts, async ({ key, leftMs }) => {
    if (leftMs <= grace.lengthMs) return;
    const call = etcd.newCall();
    const isOld = { key, target: "CREATE", result: "LESS", createRevision: grace.revision } as const;
    const success = await barrierAt(parts, call, key, grace);
    await etcd.ask(call, "repeatable", TXN, { compare: [isPresent(key), isOld], success });
  }).catch(unless("DENIED"));
}

/**
 * Returns what a client may be promised about its entry in a lock's queue. Every result of a lock call passes through
 * here, after the queue was read.
 *
 * During a grace period nobody holds a lock, and the entries from the backup are void: their clients may have moved up
 * in the queue since. A void entry becomes a barrier, so that it does not block the lock for its whole TTL.
 */
export async function promised(
  parts: BarrierParts,
  call: EtcdCall,
  result: KvLockResult,
): Promise<KvLockResult> {
  if (!("ok" in result)) return result;
  const { place, held, ticket, validMs } = result.ok;
  const grace = await parts.restores.grace(call);
  if (grace === undefined || grace.keepsHolders || (!held && ticket > grace.revision))
    return { ...result, ok: { ...result.ok, validMs: Math.min(validMs, parts.validity.capMs) } };
  const success = await barrierAt(parts, call, place, grace);
  await parts.etcd.ask(call, "renewal", TXN, { compare: [isPresent(place)], success });
  return LOST_IN_RESTORE;
}
