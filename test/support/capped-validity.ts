import type { TcpProxy } from "./tcp-proxy.ts";

/** A long TTL whose encoding is unlikely to occur elsewhere in a response. */
export const CAPPED_TTL_MS = 654_321;
export const CAPPED_VALID_MS = 3_000;

/** Shortens the `valid_ms` of locks with `CAPPED_TTL_MS`. A gateway does the same, but its cap is a whole minute. */
export function capLockValidity(proxy: TcpProxy): void {
  const ttl = Buffer.alloc(4);
  ttl.writeUInt32BE(CAPPED_TTL_MS);
  proxy.editReply = (bytes) => {
    for (let at = bytes.indexOf(ttl); at >= 0; at = bytes.indexOf(ttl))
      bytes.writeUInt32BE(CAPPED_VALID_MS, at);
  };
}
