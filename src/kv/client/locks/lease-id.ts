import { ArgumentError } from "../arguments/argument-error.ts";
import type { KvLeaseId } from "../arguments/call-options.ts";

const ID = /^[0-9a-f]{16}$/;

/** Returns the eight bytes of a lease's id. Throws a `RangeError` if the id is malformed. */
export function leaseBytes(lease: KvLeaseId): Uint8Array {
  if (lease === null || lease === undefined)
    throw new TypeError(`lease must be a lease or its id; got ${lease}`);
  const id = typeof lease === "string" ? lease : lease.id;
  if (!ID.test(id) || /^0+$/.test(id))
    throw new ArgumentError(`lease must be 16 hex digits, not all zero; got "${id}"`);
  return Buffer.from(id, "hex");
}
