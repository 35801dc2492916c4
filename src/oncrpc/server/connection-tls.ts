import { contain } from "../contain.ts";
import type { ByteStream } from "../stream/byte-stream.ts";
import type { TlsOffer } from "../tls/tls-offer.ts";
import { isTlsProbe } from "../tls/tls-probe.ts";

/** One connection's way to TLS, at a server that offers it: whether its peer asks for it, and what comes of that. */
export class ConnectionTls {
  /** When the handshake was allowed, on the clock of `performance.now()`; undefined: none is awaited. */
  sinceMs: number | undefined;
  private readonly offer: TlsOffer;
  private readonly stream: ByteStream;
  private readonly fail: (error: unknown) => void;
  private hasCalledInPlaintext = false;

  /** @param fail  ends the connection for an error that nothing was prepared for */
  constructor(offer: TlsOffer, stream: ByteStream, fail: (error: unknown) => void) {
    this.offer = offer;
    this.stream = stream;
    this.fail = fail;
  }

  /** Whether these bytes begin a handshake without a probe, and may. */
  isBegunBy(chunk: Uint8Array): boolean {
    return this.stream.tls === undefined && !this.hasCalledInPlaintext && this.offer.isBegunBy(chunk);
  }

  /** Whether a record asks for TLS. The first one that goes without is an outcome. */
  isAskedForBy(record: Uint8Array): boolean {
    if (this.stream.tls !== undefined) return false;
    if (isTlsProbe(record)) return true;
    if (!this.hasCalledInPlaintext) this.wentWithout();
    return false;
  }

  /** @param begun  what has arrived of the handshake already */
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

  private wentWithout(): void {
    this.hasCalledInPlaintext = true;
    contain(() => this.offer.wentWithout(this.stream.peer), this.fail);
  }
}
