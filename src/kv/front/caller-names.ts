/** The names of a caller, as permissions and KV_IDENTITY have them. */
import type { X509Certificate } from "node:crypto";
import { KV_URI_MAX, type KvIdentityOk } from "../gen/kv.ts";
import { subjectValues } from "../platform/certs/certificate.ts";
import { type Identity, identityOf, type Naming } from "../platform/certs/identity.ts";
import type { KvContext } from "../protocol/handlers.ts";
import { whoOfUri } from "../protocol/long-uris.ts";
import { type Names, withCommonNames } from "../protocol/model/access.ts";
import { userIn } from "./monitor/client-name.ts";

const NOBODY: Names = new Set();
const NAMES = new WeakMap<Identity, Names>();

/** Returns the user and groups in the caller's certificate. */
export function namesOf({ tls }: Pick<KvContext, "tls">, naming: Naming): Names {
  const certificate = tls?.peerCertificate;
  if (certificate === undefined) return NOBODY;
  const identity = identityOf(certificate, naming);
  let names = NAMES.get(identity);
  if (names === undefined) {
    names = namesIn(identity, certificate);
    NAMES.set(identity, names);
  }
  return names;
}

function namesIn(identity: Identity, certificate: X509Certificate): Names {
  if (identity.user === undefined) return NOBODY;
  const { user, groups, isUri } = identity;
  const groupNames = groups.map((group) => `group:${group}`);
  if (!isUri) return new Set([`user:${user}`, ...groupNames]);
  return withCommonNames([whoOfUri(user), ...groupNames], subjectValues(certificate, "CN"));
}

/** Returns the result of KV_IDENTITY for a caller with a certificate. */
export function reportIdentity(certificate: X509Certificate, naming: Naming): KvIdentityOk {
  return {
    user: userIn(certificate, naming, KV_URI_MAX),
    hasCertificate: true,
    reason: identityOf(certificate, naming).reason ?? "",
    uriUsers: naming.hasUriUsers,
  };
}

/** Returns the user to record as the author of a write, or an empty string if the caller has no certificate. */
export function userOf({ tls, user = "" }: KvContext, naming: Naming): string {
  const certificate = tls?.peerCertificate;
  return certificate === undefined ? user : userIn(certificate, naming);
}
