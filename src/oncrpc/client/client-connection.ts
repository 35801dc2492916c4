import type { HostPort } from "../address.ts";
import { RpcProtocolError } from "../errors.ts";
import { RecordReader, type RecordReaderOptions } from "../message/record-reader.ts";
import type { ByteStream, ByteStreamReceiver } from "../stream/byte-stream.ts";
import { ContainedStream } from "../stream/contained-stream.ts";
import { CorkedOutput } from "../stream/corked-output.ts";
import type { TlsSession } from "../tls-session.ts";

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
  readonly local: HostPort | undefined;
  private readonly stream: ByteStream;
  private readonly reader: RecordReader;
  private readonly owner: ClientConnectionOwner;
  private isOpen = true;
  private heardMs: number = performance.now();

  /** Ends the connection for an error that nothing was prepared for. */
  readonly fail = (error: unknown): void => {
    this.owner.onError(error);
    this.abandon(new Error("an internal error", { cause: error }));
  };

  constructor(stream: ByteStream, options: RecordReaderOptions, owner: ClientConnectionOwner) {
    this.stream = new ContainedStream(stream, this.fail);
    this.local = stream.local;
    this.output = new CorkedOutput(this.stream);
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
    this.isOpen = false;
    this.output.close();
    this.stream.destroy();
  }

  /** Ends the connection at once, and tells the owner. */
  abandon(cause: Error): void {
    if (!this.isOpen) return;
    this.close();
    this.owner.onLost(cause);
  }

  onData(chunk: Uint8Array): void {
    if (!this.isOpen) return;
    this.heardMs = performance.now();
    try {
      for (const record of this.reader.push(chunk)) this.owner.onRecord(record);
      if (this.reader.failure !== undefined) throw this.reader.failure;
    } catch (error) {
      if (!(error instanceof RpcProtocolError)) throw error;
      this.abandon(error);
    }
  }

  onDrain(): void {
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
