import type { HostPort } from "../address.ts";
import type { TransportKind } from "../procedure.ts";
import type { TlsSession, TlsUpgrade } from "../tls-session.ts";

/**
 * What the RPC runtime needs of a connection: bytes in order, both ways. A TCP socket is one
 * (`tcp-stream.ts`), a Unix-domain socket another (`unix-stream.ts`), any `Duplex` of Node
 * (`duplex-stream.ts`), and one end of an in-memory pair (`memory-stream.ts`); the code above cannot tell
 * them apart.
 */
export interface ByteStream {
  readonly kind: TransportKind;

  /** Where the other end is, for messages and logs, for example `127.0.0.1:40112`. */
  readonly peer: string;

  /** The address and port of this end, where it has such. */
  readonly local?: HostPort | undefined;

  /** The TLS session around what goes over it; undefined: there is none. */
  readonly tls?: TlsSession | undefined;

  /**
   * Names the one receiver of what happens on the stream. To be called once, in the turn that made the
   * stream.
   */
  start(receiver: ByteStreamReceiver): void;

  /**
   * Sends `bytes`.
   *
   * @returns true: they are on their way and `bytes` may be overwritten. False: the stream keeps `bytes`,
   *   which must not change, and wants no further write until {@link ByteStreamReceiver.onDrain}.
   */
  write(bytes: Uint8Array): boolean;

  /** Stops `onData`, so that the peer in the end cannot send more. What already arrived may still follow. */
  pause(): void;
  resume(): void;

  /** Closes after all that was written has been sent. */
  end(): void;

  /** Closes at once; what was not sent yet is lost. */
  destroy(): void;

  /**
   * Begins TLS, with this side as its server. Nothing arrives from now on, and what is written waits, until
   * {@link ByteStreamReceiver.onSecure}; or until `onClose`, which says why it failed. Absent where a stream
   * has no means to.
   *
   * @param begun  what has arrived of the handshake already
   */
  acceptTls?(upgrade: TlsUpgrade, begun?: Uint8Array): void;
}

/**
 * Receives the events of a {@link ByteStream}. Never called from within a call of the stream's
 * methods.
 */
export interface ByteStreamReceiver {
  /** Bytes arrived. They stay as they are: the stream does not reuse their memory. */
  onData(chunk: Uint8Array): void;
  /** The stream has sent what it kept, and takes further writes. */
  onDrain(): void;
  /**
   * TLS has begun: what arrives from now on, and what is written, is protected by it. Only after
   * `acceptTls`.
   */
  onSecure?(): void;
  /** The peer will send no more, but may still read. */
  onEnd(): void;
  /** The stream is gone; nothing is called after it. `error` is undefined where both sides just ended. */
  onClose(error: Error | undefined): void;
}

/** How a client gets connections to one server. */
export interface ClientTransport {
  /** What it connects to, for messages, for example `localhost:9001`. */
  readonly target: string;
  /**
   * Makes one connection.
   *
   * @param signal  aborting it gives up; if it is aborted already, nothing is begun
   * @param timeoutMs  the total timeout, which a transport divides among the addresses that it tries
   * @throws Error of the system, with its errno in `code`
   */
  connect(signal: AbortSignal, timeoutMs?: number): Promise<ByteStream>;
}
