import type { X509Certificate } from "node:crypto";

/** Extended key usages (RFC 5280 §4.2.1.12). */
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** The user and groups that a certificate identifies. */
export interface Holder {
  /** The common name (CN) of the certificate's subject. */
  readonly user: string;
  /** The organisations (O) of the certificate's subject. */
  readonly groups: readonly string[];
}

/** Returns a certificate's user and groups, or undefined unless it has exactly one common name. */
export function holderOf(certificate: X509Certificate): Holder | undefined {
  // Node's typings declare each attribute as a string, but a repeated attribute is an array.
  const subject = certificate.toLegacyObject().subject as Partial<Record<string, string | string[]>> | null;
  const names = listOf(subject?.["CN"]);
  return names.length === 1 && names[0] !== ""
    ? { user: names[0]!, groups: listOf(subject?.["O"]) }
    : undefined;
}

function listOf(value: string | string[] | undefined): readonly string[] {
  return value === undefined ? [] : [value].flat();
}

/** Returns whether the certificate's extended key usage explicitly includes serverAuth. */
export function isOfServer(certificate: X509Certificate): boolean {
  return usagesOf(certificate)?.includes(SERVER_AUTH) === true;
}

/** Returns whether a TLS client may use the certificate: its extended key usage is absent or includes clientAuth. */
export function isOfClient(certificate: X509Certificate): boolean {
  return usagesOf(certificate)?.includes(CLIENT_AUTH) !== false;
}

function usagesOf({ keyUsage }: X509Certificate): readonly string[] | undefined {
  return keyUsage as readonly string[] | undefined;
}

/**
 * Returns the DNS names and IP addresses among the certificate's alternative names. Others, such as URIs, are omitted.
 */
export function hostsOf({ subjectAltName = "" }: X509Certificate): readonly string[] {
  return subjectAltName.split(", ").flatMap((name) => /^(?:DNS|IP Address):(.+)/.exec(name)?.[1] ?? []);
}

/** Normalizes a hexadecimal serial number to the form `cert:SERIAL`, which revocations use. */
export function serialName(serial: string): string {
  return `cert:${serial
    .replace(/^0x|[:\s-]/gi, "")
    .replace(/^0+(?=.)/, "")
    .toUpperCase()}`;
}
