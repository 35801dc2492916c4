import type { X509Certificate } from "node:crypto";
import { endMs } from "./validity.ts";

/**
 * Returns a certificate's chain of issuers, or undefined if it does not lead to a trusted CA. The chain passes through
 * the intermediates in `between`, and continues as far up as `authorities` allows.
 */
export function signersOf(
  certificate: X509Certificate,
  between: readonly X509Certificate[],
  authorities: readonly X509Certificate[],
): X509Certificate[] | undefined {
  const hasSigned = (issuer: X509Certificate): boolean => isIssuedBy(certificate, issuer);
  // Prefer the issuer that expires last, because a CA that was renewed with the same key may be listed twice.
  const issuersIn = (all: readonly X509Certificate[]): X509Certificate[] =>
    all.filter(hasSigned).sort((a, b) => endMs(b) - endMs(a));
  const [authority] = issuersIn(authorities);
  if (authority !== undefined) {
    const others = isRoot(authority) ? [] : authorities.filter((one) => one !== authority);
    return [authority, ...(signersOf(authority, [], others) ?? [])];
  }
  for (const next of issuersIn(between)) {
    const others = between.filter((one) => one !== next && !hasSigned(one));
    const rest = signersOf(next, others, authorities);
    if (rest !== undefined) return [next, ...rest];
  }
  return undefined;
}

export function isIssuedBy(certificate: X509Certificate, issuer: X509Certificate): boolean {
  return certificate.checkIssued(issuer) && certificate.verify(issuer.publicKey);
}

export function isRoot(certificate: X509Certificate): boolean {
  return certificate.subject === certificate.issuer && certificate.verify(certificate.publicKey);
}

/** The certificates that the peer of a connection sent after its own. They are not verified. */
export function sentWith({ issuerCertificate }: X509Certificate): X509Certificate[] {
  return issuerCertificate === undefined ? [] : [issuerCertificate, ...sentWith(issuerCertificate)];
}

/** Identifies a peer's certificate together with the certificates that were sent with it. */
export function fingerprintsOf(shown: X509Certificate): string {
  return [shown, ...sentWith(shown)].map(({ fingerprint256 }) => fingerprint256).join();
}
