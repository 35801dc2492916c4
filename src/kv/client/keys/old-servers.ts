/* What the client does about lock entries if a server is older than release 0.5.0, and cannot identify them. */
import { KvStatus } from "../../gen/kv.ts";
import { looksLikePlace } from "../../protocol/lease.ts";
import { KvRefusedError } from "../errors.ts";

/**
 * Guesses whether a key that has a lease is a lock entry. A lock's lease has no id. Only administrators receive ids,
 * so for other users a numbered key with a lease also counts as a lock entry.
 */
export function guessIsLock(key: Uint8Array, leaseId: string | undefined): boolean {
  return leaseId === undefined && looksLikePlace(key);
}

/** Whether a call failed with KV_INVALID, which is how a server rejects a flag that it does not know. */
export function isInvalid(error: unknown): error is KvRefusedError {
  return error instanceof KvRefusedError && error.code === "INVALID";
}

interface Rejection {
  readonly status: KvStatus;
  readonly message?: string;
}

/** Adds the likely cause to the rejection of a call with `withoutLocks`. An old server only names a field of the request. */
export function withUpgradeHint({ status, message = "" }: Rejection): Rejection {
  if (status !== KvStatus.KV_INVALID) return { status, message };
  return {
    status,
    message: `${message} (to leave out lock entries, all servers must run release 0.5.0 or later)`,
  };
}
