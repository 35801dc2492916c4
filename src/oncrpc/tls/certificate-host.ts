import type { X509Certificate } from "node:crypto";
import { isIP } from "node:net";

/**
 * Whether a certificate is for this host, a name or an IP address. RFC 9289 §5.2.1: only a subjectAltName
 * counts, a DNS name for a name and an iPAddress for an address; the subject's common name does not, nor does
 * a wildcard.
 */
export function isForHost(certificate: X509Certificate, host: string): boolean {
  // Reject a leading dot, which OpenSSL treats as a wildcard, and a NUL, which makes Node throw. Node also throws for
  // an IPv6 zone (`%eth0`), so that is removed below.
  if (host.startsWith(".") || host.includes("\0")) return false;
  const found = isIP(host)
    ? certificate.checkIP(host.replace(/%.*/, ""))
    : certificate.checkHost(host.replace(/\.$/, ""), { subject: "never", wildcards: false });
  return found !== undefined;
}

/**
 * Returns a certificate's name for messages. Its subject may be empty (RFC 5280 §4.1.2.6), and is undefined then,
 * whatever Node's typings say.
 */
export function nameOf({ subject, subjectAltName }: Partial<X509Certificate>): string {
  return JSON.stringify(subject?.replaceAll("\n", ", ") ?? subjectAltName ?? "");
}
