import { KV_URI_MAX } from "../gen/kv.ts";

/**
 * The start of a user name that is a URI. Other names with a colon, such as `system:backup`, are ordinary common names.
 * The scheme is limited, so that a shortened URI still matches.
 */
const URI_START = /^(?:[a-z][a-z\d+.-]{0,31}:\/\/|urn:)/i;

/** The characters of a URI without a fragment (RFC 3986 §4.3). Only a shortened URI contains `#`. */
const URI_CHARACTERS = /^[\w\-.~:/?[\]@!$&'()*+,;=%]+$/;
/** A trust domain and a path without empty, `.` and `..` segments (SPIFFE ID §2.1 and §2.2, X509-SVID §3.1). */
const SPIFFE_ID = /^spiffe:\/\/[a-z\d._-]{1,255}(?:\/(?!\.\.?(?:\/|$))[\w.-]+)+$/;

/** Whether a user name has the form of a URI. In a cluster with URI users, no common name may have it. */
export function isUriName(name: string): boolean {
  return URI_START.test(name);
}

/** Returns why a URI cannot be a user, as the rest of a sentence about the URI. */
export function problemOfUri(uri: string): string | undefined {
  if (uri.length > KV_URI_MAX) return `has ${uri.length} bytes; the limit is ${KV_URI_MAX}`;
  if (!isUriName(uri)) return "begins with neither SCHEME:// nor urn:";
  if (!URI_CHARACTERS.test(uri)) return "has a fragment or an invalid character";
  if (/^spiffe:/i.test(uri) && !SPIFFE_ID.test(uri))
    return "is not a valid SPIFFE ID with a path, such as spiffe://example.org/web (lower-case trust domain, no trailing slash)";
  return undefined;
}
