import { type BoundProgram, parseUniversalAddress, RpcAddressError } from "../oncrpc/index.ts";
import { addressMismatch, transportOf } from "../oncrpc/rpcbind/netid.ts";

/* Validates registrations, because other clients will print the registered addresses and connect to them. */

/** Matches a valid netid: up to 16 printable ASCII characters without spaces. The longest in use have nine. */
const NETID = /^[\x21-\x7e]{1,16}$/;
const ADDRESS = /^[\x21-\x7e]+$/;
/** Matches a valid socket path. It may have spaces and non-ASCII text, but no control characters or line breaks. */
const PATH = /^\/[^\p{Cc}\p{Bidi_Control}\p{Zl}\p{Zp}]*$/u;
/** The maximum length of a registered address, which is that of a Unix-domain socket's path (unix(7)). */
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
