import type { X509Certificate } from "node:crypto";

/** Extended key usages (RFC 5280 §4.2.1.12). */
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** Whom a certificate was made for. */
export interface Holder {
  /** The common name of its subject. */
  readonly user: string;
  /** Its organisations. */
  readonly groups: readonly string[];
}

/** The identity of whoever shows this certificate; undefined: it has no common name, or more than one. */
export function holderOf(certificate: X509Certificate): Holder | undefined {
  // Node's typings have one string for each; a name that comes twice is an array.
  const subject = certificate.toLegacyObject().subject as Partial<Record<string, string | string[]>> | null;
  const names = listOf(subject?.["CN"]);
  return names.length === 1 && names[0] !== ""
    ? { user: names[0]!, groups: listOf(subject?.["O"]) }
    : undefined;
}

function listOf(value: string | string[] | undefined): readonly string[] {
  return value === undefined ? [] : [value].flat();
}

/** Whether the certificate says that it is for a server. It is not, if it says nothing about its use. */
export function isOfServer(certificate: X509Certificate): boolean {
  return usagesOf(certificate)?.includes(SERVER_AUTH) === true;
}

/** Whether it may be shown by the side that connects. */
export function isOfClient(certificate: X509Certificate): boolean {
  return usagesOf(certificate)?.includes(CLIENT_AUTH) !== false;
}

function usagesOf({ keyUsage }: X509Certificate): readonly string[] | undefined {
  return keyUsage as readonly string[] | undefined;
}

/** The hosts that it is for; not its other names, such as URIs. */
export function hostsOf({ subjectAltName = "" }: X509Certificate): readonly string[] {
  return subjectAltName.split(", ").flatMap((name) => /^(?:DNS|IP Address):(.+)/.exec(name)?.[1] ?? []);
}

/** As a revocation names it: the serial number in hex, however it was written. */
export function serialName(serial: string): string {
  return `cert:${serial
    .replace(/^0x|[:\s-]/gi, "")
    .replace(/^0+(?=.)/, "")
    .toUpperCase()}`;
}
