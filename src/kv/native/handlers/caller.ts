import { userIn } from "../../front/monitor/client-name.ts";
import type { Naming } from "../../platform/certs/identity.ts";
import type { KvContext } from "../../protocol/handlers.ts";

/** Returns the user to record as the author of a write, or an empty string if the caller has no certificate. */
export function userOf({ tls, user = "" }: KvContext, naming: Naming): string {
  const certificate = tls?.peerCertificate;
  return certificate === undefined ? user : userIn(certificate, naming);
}
