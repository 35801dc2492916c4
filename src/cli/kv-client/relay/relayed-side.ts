import type { ByteStream, ByteStreamReceiver } from "../../../oncrpc/stream/byte-stream.ts";

/** One side of a relayed connection: the client's or the server's. It forwards received bytes to the other side. */
export class RelayedSide implements ByteStreamReceiver {
  private readonly stream: ByteStream;
  private other: RelayedSide | undefined;
  /** The received chunks that have not yet been written to the other side. */
  private readonly waiting: Uint8Array[] = [];
  private hasEnded = false;
  private hasPassedEnd = false;
  private isReady = true;
  private isClosed = false;
  private readonly onClosed: () => void;

  /** @param onClosed  called when the connection is gone */
  constructor(stream: ByteStream, onClosed: () => void) {
    this.stream = stream;
    this.onClosed = onClosed;
    stream.start(this);
  }

  /** Starts forwarding received data to `other`, beginning with the data buffered so far. */
  forwardTo(other: RelayedSide): void {
    this.other = other;
    this.passOn();
    if (this.isClosed && !this.hasPassedEnd) other.close();
  }

  close(): void {
    if (!this.isClosed) this.stream.destroy();
  }

  onData(chunk: Uint8Array): void {
    this.waiting.push(chunk);
    this.passOn();
  }

  onDrain(): void {
    this.isReady = true;
    this.other?.passOn();
  }

  onEnd(): void {
    this.hasEnded = true;
    this.passOn();
  }

  onClose(): void {
    this.isClosed = true;
    // Close the other side only after an abrupt close. After an orderly end, it may still have data to deliver.
    if (!this.hasPassedEnd) this.other?.close();
    this.onClosed();
  }

  /** Forwards buffered data and the end of the stream. Pauses reading while the other side cannot accept more. */
  private passOn(): void {
    const { other, waiting, stream } = this;
    while (other?.isReady === true && waiting.length > 0) other.take(waiting.shift()!);
    if (waiting.length > 0) stream.pause();
    else if (!this.isClosed) stream.resume();
    if (!this.hasEnded || waiting.length > 0 || other === undefined || this.hasPassedEnd) return;
    this.hasPassedEnd = true;
    if (!other.isClosed) other.stream.end();
  }

  private take(chunk: Uint8Array): void {
    if (!this.isClosed) this.isReady = this.stream.write(chunk);
  }
}
