import type { X509Certificate } from "node:crypto";
import { KV_USER_MAX } from "../../gen/kv.ts";
import { holderOf } from "../../platform/certs/certificate.ts";
import type { KvContext } from "../../protocol/handlers.ts";

const ELLIPSIS = "...";
const USERS = new WeakMap<X509Certificate, string>();

/** Returns the user to record as the author of a write, or an empty string if the caller has no certificate. */
export function userOf({ tls, user = "" }: KvContext): string {
  const certificate = tls?.peerCertificate;
  if (certificate === undefined) return user;
  let name = USERS.get(certificate);
  if (name === undefined) {
    name = shortened(holderOf(certificate)?.user ?? "");
    USERS.set(certificate, name);
  }
  return name;
}

/** Shortens a name to KV_USER_MAX bytes. RFC 5280 allows 64 characters, which always fit, but not every CA obeys it. */
function shortened(name: string): string {
  if (Buffer.byteLength(name) <= KV_USER_MAX) return name;
  // `encodeInto` stops before a character that does not fit.
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(KV_USER_MAX - ELLIPSIS.length));
  return name.slice(0, read) + ELLIPSIS;
}
