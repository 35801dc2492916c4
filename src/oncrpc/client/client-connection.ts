import type { HostPort } from "../address.ts";
import { RpcProtocolError } from "../errors.ts";
import { RecordReader, type RecordReaderOptions } from "../message/record-reader.ts";
import type { ByteStream, ByteStreamReceiver } from "../stream/byte-stream.ts";
import { ContainedStream } from "../stream/contained-stream.ts";
import { CorkedOutput } from "../stream/corked-output.ts";
import type { TlsSession } from "../tls-session.ts";
import { Backpressure } from "./backpressure.ts";

/** A closing connection is dropped if the server makes no progress for this long. */
const DRAIN_TIMEOUT_MS = 30_000;
/** The same timeout once the kernel has all the data, which it still delivers after the socket is closed. */
const SOCKET_LINGER_MS = 5_000;

export interface ClientConnectionOptions extends RecordReaderOptions {
  readonly unsentLimitBytes: number;
  readonly timeoutMs: number;
}

/** The receiver of what happens on a {@link ClientConnection}. */
export interface ClientConnectionOwner {
  /** @throws RpcProtocolError when the record makes no sense; the connection is then given up */
  onRecord(record: Uint8Array): void;
  /** The connection has ended. Called once, but not if this side closed it. */
  onLost(cause: Error): void;
  /** Something was thrown that nothing was prepared for. Never throws. */
  onError(error: unknown): void;
}

/** One connection to a server, from when it is made to when it ends: records in, records out. */
export class ClientConnection implements ByteStreamReceiver {
  readonly output: CorkedOutput;
  readonly backpressure: Backpressure;
  /** True if nothing has arrived since the last call was made, even if that call has timed out. */
  owesReply = false;
  readonly local: HostPort | undefined;
  private readonly stream: ByteStream;
  private readonly reader: RecordReader;
  private readonly owner: ClientConnectionOwner;
  private isOpen = true;
  /** Set while the connection delivers its remaining output; see {@link drainAndClose}. */
  private drainTimer: NodeJS.Timeout | undefined;
  private heardMs: number = performance.now();

  /** Ends the connection for an error that nothing was prepared for. */
  readonly fail = (error: unknown): void => {
    this.owner.onError(error);
    this.abandon(new Error("an internal error", { cause: error }));
  };

  constructor(stream: ByteStream, options: ClientConnectionOptions, owner: ClientConnectionOwner) {
    this.stream = new ContainedStream(stream, this.fail);
    this.local = stream.local;
    this.output = new CorkedOutput(this.stream);
    this.backpressure = new Backpressure(this.output, options.unsentLimitBytes, options.timeoutMs);
    this.reader = new RecordReader(options);
    this.owner = owner;
    this.stream.start(this);
  }

  get tls(): TlsSession | undefined {
    return this.stream.tls;
  }

  get isInsideRecord(): boolean {
    return this.reader.isInsideRecord;
  }

  /** When something last arrived, or else the connection was made; on the clock of `performance.now()`. */
  get lastHeardMs(): number {
    return this.heardMs;
  }

  /** Ends it at once. */
  close(): void {
    clearTimeout(this.drainTimer);
    this.drainTimer = undefined;
    this.isOpen = false;
    this.output.close();
    this.stream.destroy();
  }

  /**
   * Sends the remaining output and waits for the server to close its side. Input is discarded meanwhile, because
   * closing a socket with unread input resets the connection.
   */
  drainAndClose(): void {
    this.isOpen = false;
    this.closeAfter(DRAIN_TIMEOUT_MS);
    this.output.flush();
    this.output.whenSent((isSent) => {
      if (!isSent) return;
      if (this.stream.kind !== "stream") this.closeAfter(SOCKET_LINGER_MS);
      this.stream.end();
    });
  }

  private closeAfter(delayMs: number): void {
    clearTimeout(this.drainTimer);
    this.drainTimer = setTimeout(() => this.close(), delayMs).unref();
  }

  /** Ends the connection at once, and tells the owner. */
  abandon(cause: Error): void {
    if (this.drainTimer !== undefined) this.close();
    if (!this.isOpen) return;
    this.close();
    this.owner.onLost(cause);
  }

  onData(chunk: Uint8Array): void {
    this.drainTimer?.refresh();
    if (!this.isOpen) return;
    this.heardMs = performance.now();
    this.owesReply = false;
    try {
      for (const record of this.reader.push(chunk)) this.owner.onRecord(record);
      if (this.reader.failure !== undefined) throw this.reader.failure;
    } catch (error) {
      if (!(error instanceof RpcProtocolError)) throw error;
      this.abandon(error);
    }
  }

  onDrain(): void {
    this.drainTimer?.refresh();
    this.output.drained();
  }

  onEnd(): void {
    // A server that will send no more cannot reply either.
    this.abandon(new Error("closed by the server"));
  }

  onClose(error: Error | undefined): void {
    this.abandon(error ?? new Error("closed by the server"));
  }
}
