import type { X509Certificate } from "node:crypto";

/** Extended key usages (RFC 5280 §4.2.1.12). */
const SERVER_AUTH = "1.3.6.1.5.5.7.3.1";
const CLIENT_AUTH = "1.3.6.1.5.5.7.3.2";

/** Node's typings declare each attribute as a string, but a repeated attribute is an array. */
type Subject = Partial<Record<"CN" | "O", string | string[]>>;

/** The user and groups that a certificate identifies. */
export interface Holder {
  /** The common name (CN) of the certificate's subject. */
  readonly user: string;
  /** The organisations (O) of the certificate's subject. */
  readonly groups: readonly string[];
}

/** Returns a certificate's user and groups, or undefined unless it has exactly one common name. */
export function holderOf(certificate: X509Certificate): Holder | undefined {
  const names = subjectValues(certificate, "CN");
  return names.length === 1 && names[0] !== ""
    ? { user: names[0]!, groups: subjectValues(certificate, "O") }
    : undefined;
}

/** Converting a certificate is slow, so each subject is kept. */
const SUBJECTS = new WeakMap<X509Certificate, Subject>();

/** Returns the values of one attribute of the certificate's subject. */
export function subjectValues(certificate: X509Certificate, attribute: "CN" | "O"): readonly string[] {
  const subject = SUBJECTS.get(certificate) ?? { ...certificate.toLegacyObject().subject };
  SUBJECTS.set(certificate, subject);
  return [subject[attribute] ?? []].flat();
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

/**
 * Returns the URIs among the certificate's alternative names. Node.js writes a name with special characters as a JSON
 * string with escaped commas, so one name cannot pass for several.
 */
export function urisOf({ subjectAltName = "" }: X509Certificate): readonly string[] {
  return subjectAltName
    .split(", ")
    .filter((name) => name.startsWith("URI:"))
    .map((name) => name.slice("URI:".length))
    .map((uri) => (uri.startsWith('"') ? (JSON.parse(uri) as string) : uri));
}

/** Normalizes a hexadecimal serial number to the form `cert:SERIAL`, which revocations use. */
export function serialName(serial: string): string {
  return `cert:${serial
    .replace(/^0x|[:\s-]/gi, "")
    .replace(/^0+(?=.)/, "")
    .toUpperCase()}`;
}
