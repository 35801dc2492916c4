import { createHash } from "node:crypto";
import { KV_WHO_MAX } from "../gen/kv.ts";

const HASH_DIGITS = 32;
const HASH_AT_END = new RegExp(`#[0-9a-f]{${HASH_DIGITS}}$`);

/**
 * Fits a URI into a field of the protocol. A longer URI ends with `#` and its hash, so that it stays distinct from every
 * other user. The format is permanent, because permissions and the history store it.
 */
export function fitUri(uri: string, limitBytes: number): string {
  if (uri.length <= limitBytes) return uri;
  const hash = createHash("sha256").update(uri).digest("hex").slice(0, HASH_DIGITS);
  return `${uri.slice(0, limitBytes - HASH_DIGITS - 1)}#${hash}`;
}

/** Returns the name that permissions use for a user with this URI. */
export function whoOfUri(uri: string): string {
  return `user:${fitUri(uri, KV_WHO_MAX - "user:".length)}`;
}

/** Whether a name has the form that `whoOfUri` gives a long URI. */
export function isShortenedWho(who: string): boolean {
  return who.length === KV_WHO_MAX && HASH_AT_END.test(who);
}
