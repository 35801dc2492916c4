import type { WriterLeniency } from "../message/lenient-writer.ts";
import type { ByteStream } from "../stream/byte-stream.ts";
import { CorkedOutput } from "../stream/corked-output.ts";
import type { UnreadOutput, UnreadReplies } from "./unread-replies.ts";

/** Up to this many bytes of replies may be written before the server's memory accounting is updated. */
const UNCOUNTED_BYTES = 16 * 1024;

/**
 * The output of a server over one connection. Unread output counts towards the limit for all peers together.
 */
export class ReplyOutput extends CorkedOutput implements UnreadOutput {
  heldBytes = 0;
  /** Since when the peer has read none of its pending output. */
  heldSinceMs: number | undefined;
  /** Memory held by work that is blocked until the peer reads. */
  behindBytes = 0;
  private readonly unread: UnreadReplies;
  private readonly onGivenUp: () => void;
  /** The writer position at which memory is next counted. */
  private nextCount = UNCOUNTED_BYTES;
  private isOver = false;

  /** @param onGivenUp  called in the next tick if the connection must be closed to free memory */
  constructor(stream: ByteStream, leniency: WriterLeniency, unread: UnreadReplies, onGivenUp: () => void) {
    super(stream, leniency);
    this.unread = unread;
    this.onGivenUp = onGivenUp;
    unread.add(this);
  }

  /** Updates the memory accounting. Call it after each reply, since any reply may exceed the server's limit. */
  replied(): void {
    if (this.writer.position >= this.nextCount) this.count();
  }

  override flush(): void {
    super.flush();
    if (this.isBlocked) this.heldSinceMs ??= performance.now();
    this.count();
  }

  override drained(): void {
    this.heldSinceMs = undefined;
    super.drained();
  }

  override close(): void {
    this.isOver = true;
    this.heldSinceMs = undefined;
    super.close();
    this.count();
    this.unread.delete(this);
  }

  giveUp(): void {
    this.close();
    process.nextTick(this.onGivenUp);
  }

  private count(): void {
    // Discard replies that were written after the connection closed.
    if (this.isOver) this.writer.truncate(0);
    this.nextCount = this.writer.position + UNCOUNTED_BYTES;
    const usedBytes = this.unsentBytes + (this.isBlocked ? this.behindBytes : 0);
    if (usedBytes === this.heldBytes) return;
    const bytes = Math.min(usedBytes, this.unread.shareLimitBytes);
    const change = bytes - this.heldBytes;
    this.heldBytes = bytes;
    if (change !== 0) this.unread.changed(change);
  }
}
