import { type KvDeleteOk, type KvPutOk, KvStatus } from "../../src/kv/gen/kv.ts";
import type { WriteResult } from "../../src/kv/native/state/writes.ts";
import { refusal } from "../../src/kv/protocol/refusal.ts";

/** What a put came to that was carried out. */
export function putDone(revision: number, prevRevision: number, keyVersion: number): WriteResult {
  return { status: KvStatus.KV_OK, ok: { revision, prevRevision, keyVersion } };
}

export function deleteDone(revision: number, prevRevision: number): WriteResult {
  return putDone(revision, prevRevision, 0);
}

/** What a write came to that changed nothing. */
export function refused(status: KvStatus, modRevision: number = 0): WriteResult {
  if (status === KvStatus.KV_CONFLICT) return { status, modRevision };
  if (status === KvStatus.KV_OK) throw new TypeError("KV_OK is not a refusal");
  return refusal(status);
}

/** What a write has changed; undefined: nothing. */
export function changeOf(result: WriteResult | null): (KvDeleteOk & Partial<KvPutOk>) | undefined {
  return result !== null && "ok" in result && "prevRevision" in result.ok ? result.ok : undefined;
}

export function isTransaction(result: WriteResult | null): boolean {
  return result !== null && "ok" in result && "results" in result.ok;
}

/** How many keys went away with their leases. */
export function keysDeletedIn(result: WriteResult | null): number {
  return result !== null && "ok" in result && "deleted" in result.ok ? result.ok.deleted : 0;
}

/** Which revision a write names that was carried out; undefined: it changes no keys, or nothing came of it. */
export function revisionIn(result: WriteResult | null): number | undefined {
  if (result === null || !("ok" in result)) return undefined;
  // Who asks again for a place in the queue of a lock hears how it stands by then.
  if ("ticket" in result.ok) return result.ok.ticket;
  return "revision" in result.ok ? result.ok.revision : undefined;
}
