import type { X509Certificate } from "node:crypto";
import { serialName } from "./certificate.ts";
import { fingerprintsOf, isIssuedBy, sentWith, signersOf } from "./chain.ts";
import { endMs } from "./validity.ts";

/** The cache is cleared at this size, which drops the chains of closed connections. */
const CACHED_MAX = 65_536;
/** Bounds the signature checks that one peer can cause. A certificate with more issuers is not trusted. */
const ISSUERS_MAX = 16;

/** The result of verifying a peer's certificate. */
export interface PeerChain {
  /** The serial numbers of the certificate and of every CA above it, as `cert:SERIAL`. */
  readonly serials: readonly string[];
  /** When the chain expires, in ms since 1970. Undefined if it does not lead to a trusted CA. */
  readonly trustedUntilMs: number | undefined;
  /** The highest certificate in the chain that expires at `trustedUntilMs`. */
  readonly endingFirst: X509Certificate | undefined;
}

/** Verifies the certificates of peers against one set of trusted CAs. Node does not expose the chain that OpenSSL built. */
export class PeerChains {
  private readonly authorities: readonly X509Certificate[];
  private readonly byConnection = new WeakMap<X509Certificate, PeerChain>();
  /**
   * Caches the verified chains by certificate fingerprints. Signature checks are slow, and many connections present the
   * same certificates.
   */
  private readonly byFingerprints = new Map<string, PeerChain>();

  constructor(authorities: readonly X509Certificate[]) {
    this.authorities = authorities;
  }

  of(shown: X509Certificate): PeerChain {
    const cached = this.byConnection.get(shown);
    if (cached !== undefined) return cached;
    const key = fingerprintsOf(shown);
    const chain = this.byFingerprints.get(key) ?? this.verify(shown);
    if (this.byFingerprints.size >= CACHED_MAX) this.byFingerprints.clear();
    this.byFingerprints.set(key, chain);
    this.byConnection.set(shown, chain);
    return chain;
  }

  private verify(shown: X509Certificate): PeerChain {
    const { authorities } = this;
    const issuers = allIssuersOf(shown, [...authorities, ...sentWith(shown)]);
    const signers = issuers.length > ISSUERS_MAX ? undefined : signersOf(shown, issuers, authorities);
    const endingFirst = signers?.reduce((first, one) => (endMs(one) <= endMs(first) ? one : first), shown);
    return {
      serials: [shown, ...issuers].map(({ serialNumber }) => serialName(serialNumber)),
      trustedUntilMs: endingFirst && endMs(endingFirst),
      endingFirst,
    };
  }
}

/**
 * Returns the candidates that signed a certificate, directly or indirectly. A renewed or cross-signed CA gives several
 * paths. All of them count, so that a peer cannot avoid a revocation by choosing which intermediates it sends.
 */
function allIssuersOf(
  certificate: X509Certificate,
  candidates: readonly X509Certificate[],
): X509Certificate[] {
  const remaining = new Map(candidates.map((candidate) => [candidate.fingerprint256, candidate]));
  const issuers: X509Certificate[] = [];
  const pending = [certificate];
  while (pending.length > 0 && issuers.length <= ISSUERS_MAX) {
    const subject = pending.pop()!;
    for (const [fingerprint, candidate] of remaining) {
      if (!isIssuedBy(subject, candidate)) continue;
      remaining.delete(fingerprint);
      issuers.push(candidate);
      pending.push(candidate);
    }
  }
  return issuers;
}
