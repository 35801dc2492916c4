import { freeBuffer } from "../../base/free-buffer.ts";
import type { XdrWriter } from "../../xdr/index.ts";
import { type WriterLeniency, writerWith } from "../message/lenient-writer.ts";
import type { ByteStream } from "./byte-stream.ts";
import { isOwn } from "./own-sockets.ts";

export const NEW_BUFFER_BYTES = 4096;
/**
 * The maximum size of one write to the stream. Larger output is split, so that the peer's progress in reading it is
 * visible, and its buffer is not reused.
 */
export const PART_BYTES: number = 256 * 1024;
const NO_BYTES = new Uint8Array(0);

/**
 * Collects the records of one turn of the event loop, and sends them in one write.
 *
 * While the stream is blocked, records are buffered until it drains.
 */
export class CorkedOutput {
  /** The buffer for outgoing records. After writing to it, call {@link flush} or {@link scheduleFlush}. A flush may replace it. */
  writer: XdrWriter;
  protected readonly stream: ByteStream;
  private keptBytes = 0;
  /** The total number of bytes that have left `writer`. */
  private flushedBytes = 0;
  /** The listeners of {@link whenSent}, oldest first. */
  private readonly waiters: { readonly untilBytes: number; readonly listener: (isSent: boolean) => void }[] =
    [];
  /** The part of a large write not yet passed to the stream. */
  private rest: Uint8Array = NO_BYTES;
  /** The whole size of that write. */
  private splitBytes = 0;
  /** Whether the stream is known to keep no reference to the bytes that it has sent. */
  private readonly freesBuffers: boolean;
  /** The buffer that has left `writer`, until the stream has sent all of it. */
  private taken: ArrayBufferLike | undefined;
  private closed = false;
  private flushScheduled = false;
  private readonly flushTurn: () => void = () => {
    this.flushScheduled = false;
    this.flush();
  };

  constructor(stream: ByteStream, leniency: WriterLeniency = {}) {
    this.writer = writerWith(leniency, NEW_BUFFER_BYTES);
    this.stream = stream;
    this.freesBuffers = isOwn(stream);
  }

  /** The number of written bytes that the operating system has not accepted yet. */
  get unsentBytes(): number {
    return this.keptBytes + this.writer.position;
  }

  /** The total number of bytes that the operating system has accepted. */
  get sentBytes(): number {
    return this.flushedBytes - this.keptBytes;
  }

  /** Whether a write is waiting for the stream to drain, because the peer reads too slowly. */
  get isBlocked(): boolean {
    return this.keptBytes > 0;
  }

  /** Schedules a flush for the next tick, so that the records written until then share one write. */
  scheduleFlush(): void {
    if (this.flushScheduled) return;
    this.flushScheduled = true;
    process.nextTick(this.flushTurn);
  }

  /** Sends the buffered records, unless the stream has not drained since the last write. */
  flush(): void {
    const writer = this.writer;
    const bytes = writer.position;
    if (bytes === 0 || this.keptBytes > 0 || this.closed) return;
    this.flushedBytes += bytes;
    if (bytes > this.partBytes) {
      this.rest = this.takeWritten();
      this.splitBytes = bytes;
      this.writeRest();
    } else if (!this.stream.write(writer.view())) {
      this.keptBytes = bytes;
      this.takeWritten();
    } else {
      writer.truncate(0);
    }
  }

  /**
   * Calls `listener` with true when everything written so far has been sent, or with false if the output is closed first.
   * Call {@link flush} before this method.
   */
  whenSent(listener: (isSent: boolean) => void): void {
    if (this.closed || this.unsentBytes === 0) listener(!this.closed);
    else this.waiters.push({ untilBytes: this.sentBytes + this.unsentBytes, listener });
  }

  /** Resumes sending. Call it when the stream has drained. */
  drained(): void {
    this.keptBytes = 0;
    this.writeRest();
    this.flush();
    if (this.waiters.length === 0) return;
    const unsent = this.waiters.findIndex(({ untilBytes }) => untilBytes > this.sentBytes);
    const done = this.waiters.splice(0, unsent === -1 ? this.waiters.length : unsent);
    for (const { listener } of done) listener(true);
  }

  /** Discards unsent output, and stops sending. */
  close(): void {
    this.closed = true;
    this.keptBytes = 0;
    this.rest = NO_BYTES;
    this.writer.truncate(0);
    for (const { listener } of this.waiters.splice(0)) listener(false);
  }

  /** Frees the last large write. Call it only when the stream has sent that, or has reported its own close. */
  freeTaken(): void {
    if (this.taken !== undefined) freeBuffer(this.taken);
    this.taken = undefined;
  }

  /** Empties `writer`, and returns its bytes. The stream has sent them before this method is called again. */
  protected takeWritten(): Uint8Array {
    const written = this.writer.take(NEW_BUFFER_BYTES);
    if (this.freesBuffers) this.taken = written.buffer;
    return written;
  }

  /** The maximum size of one write to the stream. */
  protected get partBytes(): number {
    return PART_BYTES;
  }

  /** The bytes that have been sent, but stay in memory until the rest of their buffer has been sent too. */
  protected get spentBytes(): number {
    return this.isBlocked ? Math.max(0, this.splitBytes - this.keptBytes) : 0;
  }

  /** Called when a part has been written, and `bytes` with that part wait for the stream to drain. */
  protected waitsForPart(_bytes: number): void {}

  private writeRest(): void {
    while (this.rest.length > 0 && this.keptBytes === 0 && !this.closed) {
      const part = this.rest.subarray(0, this.partBytes);
      this.rest = this.rest.subarray(part.length);
      if (this.stream.write(part)) continue;
      this.keptBytes = part.length + this.rest.length;
      this.waitsForPart(this.keptBytes);
    }
    if (this.rest.length === 0) this.rest = NO_BYTES;
    if (this.keptBytes > 0) return;
    this.splitBytes = 0;
    this.freeTaken();
  }
}
