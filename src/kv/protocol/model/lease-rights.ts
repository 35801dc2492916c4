/** Who may revoke a lease or attach keys to it (ADR 42). Both engines follow these rules. */
import { hash } from "node:crypto";
import { LruCache } from "../../../base/lru-cache.ts";
import { CallRefusal } from "../../../oncrpc/dispatch/call-refusal.ts";
import { AuthStat } from "../../../oncrpc/gen/rpc.ts";
import { KV_MAY_WRITE } from "../../gen/kv.ts";
import type { KeySpan } from "../arguments.ts";
import { keyAfter } from "../key-prefix.ts";
import type { Access, Names } from "./access.ts";

/** The grantor of a lease that was granted without a certificate, or before grantors were recorded. */
export const NO_GRANTOR = 0;

const ALL_KEYS: KeySpan = { start: new Uint8Array(0), end: new Uint8Array(0) };
const GRANTORS = new LruCache<string, number>(1_000);

/**
 * Returns the number that stands for a user in a lease: the first 53 bits of the name's SHA-256, or 1 if those are all
 * zero. Unlike the name, it has a fixed size. Leases store it, so it must never change.
 */
export function grantorOf(user: string): number {
  if (user === "") return NO_GRANTOR;
  let grantor = GRANTORS.get(user);
  if (grantor === undefined) {
    grantor = Number(hash("sha256", user, "buffer").readBigUInt64BE() >> 11n) || 1;
    GRANTORS.set(user, grantor);
  }
  return grantor;
}

/** Whether the caller may use a lease with this grantor, whatever keys it has. */
export function isGrantor(user: string, grantor: number): boolean {
  return grantor === NO_GRANTOR || grantor === grantorOf(user);
}

/** Whether the caller may use every lease. */
export function mayUseAnyLease(access: Access, names: Names): boolean {
  return (
    access.isOpen || access.mayAdminister(names) || access.gapIn(ALL_KEYS, KV_MAY_WRITE, names) === undefined
  );
}

export function mayWriteKey(access: Access, names: Names, key: Uint8Array): boolean {
  return access.gapIn({ start: key, end: keyAfter(key) }, KV_MAY_WRITE, names) === undefined;
}

export function leaseDenial(): CallRefusal {
  return new CallRefusal("no permission to write the keys of this lease", {
    authStat: AuthStat.AUTH_TOOWEAK,
  });
}
