import type { X509Certificate } from "node:crypto";
import type { TlsSession } from "../../../oncrpc/tls-session.ts";
import { KV_USER_MAX } from "../../gen/kv.ts";
import { holderOf, serialName } from "../../platform/certs/certificate.ts";

/** The remote end of a connection. */
export interface ClientIdentity {
  /** The address and the port. */
  readonly peer: string;
  readonly tls?: TlsSession | undefined;
}

const ELLIPSIS = "...";
const USERS = new WeakMap<X509Certificate, string>();
/** The characters that can disturb a terminal, although JSON allows them. */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;

/** Returns the user that a certificate names, in at most KV_USER_MAX bytes, or an empty string if it names none. */
export function userIn(certificate: X509Certificate): string {
  let name = USERS.get(certificate);
  if (name === undefined) {
    name = shortened(holderOf(certificate)?.user ?? "");
    USERS.set(certificate, name);
  }
  return name;
}

/** Returns a client's user, `cert:SERIAL` if its certificate names none, or an empty string without a certificate. */
export function clientUser({ tls }: ClientIdentity): string {
  const certificate = tls?.peerCertificate;
  if (certificate === undefined) return "";
  return userIn(certificate) || shortened(serialName(certificate.serialNumber));
}

/** Returns a client's address without the port, so that all its connections count together. */
export function clientHost({ peer }: ClientIdentity): string {
  return peer.replace(/:\d+$/, "");
}

/** Names a client by its user, whichever machines that user calls from. A client without a user is named by its address. */
export function userOrHost(client: ClientIdentity): string {
  const user = clientUser(client);
  return user === "" ? clientHost(client) : `user ${quoted(user)}`;
}

/** Names a client by its user, if it has one, and its address. */
export function clientName(client: ClientIdentity): string {
  const user = clientUser(client);
  return user === "" ? clientHost(client) : `user ${quoted(user)} at ${clientHost(client)}`;
}

function quoted(user: string): string {
  const escaped = (character: string): string =>
    `\\u${character.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return JSON.stringify(user).replace(CONTROLS, escaped);
}

/** Shortens a name to KV_USER_MAX bytes. RFC 5280 allows 64 characters, which always fit, but not every CA obeys it. */
function shortened(name: string): string {
  if (Buffer.byteLength(name) <= KV_USER_MAX) return name;
  // `encodeInto` stops before a character that does not fit.
  const { read } = new TextEncoder().encodeInto(name, new Uint8Array(KV_USER_MAX - ELLIPSIS.length));
  return name.slice(0, read) + ELLIPSIS;
}
