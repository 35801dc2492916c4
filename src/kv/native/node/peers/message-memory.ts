import type { Allocate } from "../../../../raft/index.ts";

/**
 * The memory in which the entries of one message after another are read and joined. V8 frees buffers only after tens of
 * megabytes, so new buffers for each message would raise a leader's memory by that much.
 */
export class MessageMemory {
  /** The reference is weak, so that the memory is freed when the messages no longer need it. */
  private buffer: WeakRef<ArrayBuffer> | undefined;
  private usedBytes = 0;

  /** Returns memory that stays unchanged until `clear` is called. */
  readonly allocate: Allocate = (bytes) => {
    const start = this.usedBytes;
    this.usedBytes += bytes;
    let buffer = this.buffer?.deref();
    if (buffer === undefined || buffer.byteLength < this.usedBytes) {
      buffer = new ArrayBuffer(2 * this.usedBytes);
      this.buffer = new WeakRef(buffer);
    }
    return new Uint8Array(buffer, start, bytes);
  };

  clear(): void {
    this.usedBytes = 0;
  }
}
