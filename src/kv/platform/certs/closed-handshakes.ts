import { processClock } from "../process-clock.ts";
import { CertificateError, SuspectedCertificateError } from "./errors.ts";

/** A server has rejected a certificate if it has closed this many handshakes in a row, over at least this time. */
const REJECTION_COUNT = 4;
const REJECTION_MS = 1_000;

/**
 * Counts the connections that one server has closed right after the handshake (rule 9.6). Node.js rejects a client's
 * certificate in this way, but a server that stops or is full, or a load balancer, does the same.
 */
export class ClosedHandshakes {
  private count = 0;
  private firstMs = 0;

  /** Records a closed handshake, and returns the error for it. */
  add(advice: string): CertificateError {
    const nowMs = processClock.nowMs();
    if (this.count === 0) this.firstMs = nowMs;
    this.count += 1;
    const isRejected = this.count >= REJECTION_COUNT && nowMs - this.firstMs >= REJECTION_MS;
    return isRejected ? new CertificateError(advice) : new SuspectedCertificateError(advice);
  }

  /** Call this when a connection has had any other outcome, or the certificate has changed. */
  reset(): void {
    this.count = 0;
  }
}
