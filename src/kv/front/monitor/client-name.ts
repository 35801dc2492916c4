import type { X509Certificate } from "node:crypto";
import type { TlsSession } from "../../../oncrpc/tls-session.ts";
import { KV_USER_MAX } from "../../gen/kv.ts";
import { serialName } from "../../platform/certs/certificate.ts";
import { BY_COMMON_NAME, identityOf, type Naming } from "../../platform/certs/identity.ts";
import { fitUri } from "../../protocol/long-uris.ts";
import type { ResourceUse } from "../../protocol/resources.ts";

/** The remote end of a connection. */
export interface ClientIdentity {
  /** The address and the port. */
  readonly peer: string;
  readonly tls?: TlsSession | undefined;
}

const ELLIPSIS = "...";
/** The characters that can disturb a terminal, although JSON allows them. */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Returns the user that a certificate names, in at most `limitBytes`, or an empty string if it names none. */
export function userIn(
  certificate: X509Certificate,
  naming: Naming,
  limitBytes: number = KV_USER_MAX,
): string {
  const identity = identityOf(certificate, naming);
  if (identity.user === undefined) return "";
  return identity.isUri ? fitUri(identity.user, limitBytes) : shortened(identity.user, limitBytes);
}

/** Returns a client's user, `cert:SERIAL` if its certificate names none, or an empty string without a certificate. */
export function clientUser({ tls }: ClientIdentity, naming: Naming): string {
  const certificate = tls?.peerCertificate;
  if (certificate === undefined) return "";
  return userIn(certificate, naming) || shortened(serialName(certificate.serialNumber), KV_USER_MAX);
}

/** Returns a client's address without the port, so that all its connections count together. */
export function clientHost({ peer }: ClientIdentity): string {
  return peer.replace(/:\d+$/, "");
}

/** Names a client by its user, whichever machines that user calls from. A client without a user is named by its address. */
export function userOrHost(client: ClientIdentity, naming: Naming): string {
  const user = clientUser(client, naming);
  return user === "" ? clientHost(client) : `user ${quoted(user)}`;
}

/** Names a client by its user, if it has one, and its address. */
export function clientName(client: ClientIdentity, naming: Naming = BY_COMMON_NAME): string {
  const user = clientUser(client, naming);
  return user === "" ? clientHost(client) : `user ${quoted(user)} at ${clientHost(client)}`;
}

/**
 * Converts the holders of a resource from `clientName` to `userOrHost`. A user who leaks from many machines could
 * otherwise appear smaller than a user with one machine.
 */
export function byUser(use: ResourceUse): ResourceUse {
  const withoutHost = (name: string): string => name.replace(/ at \S+$/, "");
  return {
    ...use,
    holders: () => Array.from(use.holders?.() ?? [], ([name, held]) => [withoutHost(name), held]),
  };
}

function quoted(user: string): string {
  const escaped = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(user).replace(CONTROLS, escaped);
}

/** Shortens a common name. RFC 5280 allows 64 characters, but not every CA obeys it. */
function shortened(name: string, limitBytes: number): string {
  if (Buffer.byteLength(name) <= limitBytes) return name;
  // `encodeInto` stops before a character that does not fit.
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(limitBytes - ELLIPSIS.length));
  return name.slice(0, read) + ELLIPSIS;
}
