import { contain } from "../contain.ts";
import type { ByteStream } from "../stream/byte-stream.ts";
import type { TlsOffer } from "../tls/tls-offer.ts";
import { isTlsProbe } from "../tls/tls-probe.ts";

/**
 * Tracks TLS negotiation on one server connection: detects the request, starts the handshake and reports the outcome.
 */
export class ConnectionTls {
  /** The start of the handshake timeout, from `performance.now()`, or undefined if no handshake is pending. */
  sinceMs: number | undefined;
  private readonly offer: TlsOffer;
  private readonly stream: ByteStream;
  private readonly fail: (error: unknown) => void;
  private hasCalledInPlaintext = false;

  /** @param fail  closes the connection after an unexpected exception */
  constructor(offer: TlsOffer, stream: ByteStream, fail: (error: unknown) => void) {
    this.offer = offer;
    this.stream = stream;
    this.fail = fail;
  }

  /** Whether `chunk` starts a TLS handshake without an AUTH_TLS probe, and the server allows that. */
  isBegunBy(chunk: Uint8Array): boolean {
    return this.stream.tls === undefined && !this.hasCalledInPlaintext && this.offer.isBegunBy(chunk);
  }

  /** Whether a record is an AUTH_TLS probe. The first other plaintext record is reported as a `plaintext` outcome. */
  isAskedForBy(record: Uint8Array): boolean {
    if (this.stream.tls !== undefined) return false;
    if (isTlsProbe(record)) return true;
    if (!this.hasCalledInPlaintext) this.reportPlaintext();
    return false;
  }

  /** Starts the handshake. `begun` holds any handshake bytes that have already been read. */
  begin(begun?: Uint8Array): void {
    const { offer, stream, fail } = this;
    this.sinceMs = performance.now();
    stream.acceptTls?.(offer.upgrade(stream.peer, fail), begun);
  }

  succeeded(): void {
    const { peer, tls } = this.stream;
    this.sinceMs = undefined;
    if (tls !== undefined) contain(() => this.offer.succeeded(peer, tls), this.fail);
  }

  failed(reason: string, error?: Error): void {
    contain(() => this.offer.failed(this.stream.peer, reason, error), this.fail);
  }

  private reportPlaintext(): void {
    this.hasCalledInPlaintext = true;
    contain(() => this.offer.reportPlaintext(this.stream.peer), this.fail);
  }
}
