/** The requests of the test of ageing. Each uses new ids and names, so that no table in a server sees one twice. */
import * as assert from "uvu/assert";
import {
  KV_MAY_READ,
  KV_OPS_MAX,
  type KvLeaseGrantRes,
  type KvLockRes,
  type KvPutRes,
  type KvRight,
  KvStatus,
  type KvV1Client,
  type KvWatchRes,
  KvWhen,
} from "../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../src/kv/index.ts";

export const LONG_TTL_MS = 86_400_000;

export interface Response {
  readonly result: { readonly status: KvStatus };
}

let lastNumber = 0;

export function newName(prefix: string): string {
  return `${prefix}${++lastNumber}`;
}

export function newId(): Buffer {
  return Buffer.from((++lastNumber).toString(36).padStart(8, "0"));
}

/** Runs `count` jobs at once. */
export function times<Result>(count: number, job: () => Promise<Result>): Promise<Result[]> {
  return Promise.all(Array.from({ length: count }, job));
}

export function requireOk({ result }: Response): void {
  if (result.status !== KvStatus.KV_OK) assert.unreachable(JSON.stringify(result));
}

/** Puts a key as the first write of a new session. */
export function put(stub: KvV1Client, key: string, valueBytes: number = 1): Promise<KvPutRes> {
  const pair = { key: Buffer.from(key), value: Buffer.alloc(valueBytes) };
  return stub.put({ ...pair, session: newId(), sequence: 1, condition: { when: KvWhen.KV_ALWAYS } });
}

export function grant(stub: KvV1Client, lease: Buffer): Promise<KvLeaseGrantRes> {
  return stub.leaseGrant({ lease, ttlMs: LONG_TTL_MS, endsWithKeys: false });
}

export async function revoke(stub: KvV1Client, leases: readonly Buffer[]): Promise<void> {
  for (let at = 0; at < leases.length; at += KV_OPS_MAX)
    requireOk(await stub.leaseRevoke({ leases: leases.slice(at, at + KV_OPS_MAX), onlyLate: false }));
}

export function joinQueue(stub: KvV1Client, name: string, ttlMs: number): Promise<KvLockRes> {
  const entry = { name: Buffer.from(name), value: Buffer.of(), ttlMs, onlyIfFree: false };
  return stub.lock({ ...entry, session: newId(), sequence: 1 });
}

/** Waits for changes of keys that nobody writes. */
export function watch(stub: KvV1Client, from: number, waitMs: number, keys: number = 1): Promise<KvWatchRes> {
  const spans = Array.from({ length: keys }, () => {
    const key = Buffer.from(newName("ann/watched/"));
    return { start: key, end: key };
  });
  return stub.watch({ cluster: 0, from, spans, flags: 0, waitMs, gatherMs: 0 });
}

export function newRight(keyBytes: number = 0): KvRight {
  const key = Buffer.alloc(keyBytes, "k");
  return { who: newName("user:"), denied: false, may: KV_MAY_READ, start: key, end: key };
}

export async function currentRevision(kv: KvClient): Promise<number> {
  return (await kv.range({ prefix: "ann/none" })).revision;
}
