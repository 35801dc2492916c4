/** Decides which user a verified certificate names. */
import type { X509Certificate } from "node:crypto";
import { isUriName, problemOfUri } from "../uri-name.ts";
import { type Holder, holderOf, subjectValues, urisOf } from "./certificate.ts";
import { isLeaf } from "./signing-flags.ts";

/** How a cluster names its users. The setting can change while a connection is open, so do not keep a user's name. */
export interface Naming {
  readonly hasUriUsers: boolean;
}

/** A certificate's user and groups, or the reason why it has no user. */
export type Identity =
  | (Holder & { readonly isUri: boolean; readonly reason?: undefined })
  | { readonly user?: undefined; readonly reason: string };

export const BY_COMMON_NAME: Naming = { hasUriUsers: false };
export const BY_URI: Naming = { hasUriUsers: true };

const BY_COMMON_NAME_CACHE = new WeakMap<X509Certificate, Identity>();
const BY_URI_CACHE = new WeakMap<X509Certificate, Identity>();

/** Returns the same object for the same certificate and setting. */
export function identityOf(certificate: X509Certificate, { hasUriUsers }: Naming): Identity {
  const cache = hasUriUsers ? BY_URI_CACHE : BY_COMMON_NAME_CACHE;
  let identity = cache.get(certificate);
  if (identity === undefined) {
    identity = hasUriUsers ? uriIdentity(certificate) : commonNameIdentity(certificate);
    cache.set(certificate, identity);
  }
  return identity;
}

function commonNameIdentity(certificate: X509Certificate): Identity {
  const holder = holderOf(certificate);
  if (holder !== undefined) return { ...holder, isUri: false };
  const count = subjectValues(certificate, "CN").length;
  const reason = `the certificate has ${count > 1 ? count : "no"} common name${count > 1 ? "s" : ""}`;
  if (urisOf(certificate).length === 0) return { reason };
  return { reason: `${reason}, and its URI counts only after kv_client access uri-users on` };
}

/** A certificate with an unusable URI has no user. Its common name does not count, because X509-SVID §5.2 rejects it. */
function uriIdentity(certificate: X509Certificate): Identity {
  const [uri, ...others] = urisOf(certificate);
  if (uri === undefined) {
    const identity = identityOf(certificate, BY_COMMON_NAME);
    if (identity.user === undefined || !isUriName(identity.user)) return identity;
    return { reason: "the certificate's common name has the form of a URI, which must be in subjectAltName" };
  }
  if (others.length > 0) return { reason: `the certificate has ${others.length + 1} URIs instead of one` };
  const problem = problemOfUri(uri);
  if (problem !== undefined) return { reason: `the certificate's URI ${problem}` };
  if (!isLeaf(certificate))
    return { reason: "the certificate is not a leaf: it must have none of CA:TRUE, keyCertSign and cRLSign" };
  return { user: uri, groups: subjectValues(certificate, "O"), isUri: true };
}
