import { type BoundProgram, parseUniversalAddress, RpcAddressError } from "../oncrpc/index.ts";
import { addressMismatch, transportOf } from "../oncrpc/rpcbind/netid.ts";

/* Validates registrations, because other clients will print the registered addresses and connect to them. */

/** Printable ASCII without spaces; the longest names in use have nine characters. */
const NETID = /^[\x21-\x7e]{1,16}$/;
const ADDRESS = /^[\x21-\x7e]+$/;
/** A socket path may also have spaces and non-ASCII text, but no control characters or line breaks. */
const PATH = /^\/[^\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]*$/u;
/** The longest address is the path of a Unix-domain socket (unix(7)). */
const ADDRESS_BYTES_MAX = 107;

/**
 * Whether a registration's address is well formed for its transport. Unknown transports accept any printable address.
 */
export function isPlausible({ netid, address }: BoundProgram & { readonly address: string }): boolean {
  if (!NETID.test(netid) || Buffer.byteLength(address) > ADDRESS_BYTES_MAX) return false;
  if (!ADDRESS.test(address) && !PATH.test(address)) return false;
  if (transportOf(netid) === undefined) return true;
  try {
    return addressMismatch(netid, parseUniversalAddress(address)) === undefined;
  } catch (error) {
    if (error instanceof RpcAddressError) return false;
    throw error;
  }
}
