import type { X509Certificate } from "node:crypto";
import { sentWith, signersOf } from "./chain.ts";
import { endMs } from "./validity.ts";

/** Beyond so many, certificates of connections that have long ended are forgotten with the others. */
const REMEMBERED_MAX = 65_536;

/** Says whether certificates that were good at their handshake still are, with these authorities. */
export class Lapses {
  private readonly authorities: readonly X509Certificate[];
  /** Until when each is trusted; 0: no authority has signed it. */
  private readonly byConnection = new WeakMap<X509Certificate, number>();
  /** The same by what was shown, since checking signatures takes time, and many connections show the same. */
  private readonly byChain = new Map<string, number>();

  constructor(authorities: readonly X509Certificate[]) {
    this.authorities = authorities;
  }

  /** Why the peer that has shown this certificate is not trusted any more; undefined: it is. */
  of(shown: X509Certificate): string | undefined {
    const untilMs = this.byConnection.get(shown) ?? this.trustedUntil(shown);
    this.byConnection.set(shown, untilMs);
    if (untilMs === 0) return "its authority was removed from ca.crt";
    return untilMs < Date.now() ? "its certificate has expired" : undefined;
  }

  private trustedUntil(shown: X509Certificate): number {
    const between = sentWith(shown);
    const key = [shown, ...between].map(({ fingerprint256 }) => fingerprint256).join();
    const known = this.byChain.get(key);
    if (known !== undefined) return known;
    const signers = signersOf(shown, between, this.authorities);
    const untilMs = signers === undefined ? 0 : Math.min(...[shown, ...signers].map(endMs));
    if (this.byChain.size >= REMEMBERED_MAX) this.byChain.clear();
    this.byChain.set(key, untilMs);
    return untilMs;
  }
}
