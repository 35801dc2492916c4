import type { ByteStream } from "../stream/byte-stream.ts";
import { CorkedOutput } from "../stream/corked-output.ts";
import type { UnreadOutput, UnreadReplies } from "./unread-replies.ts";

/** Up to this size the replies of one turn are counted only at its end. */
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

  /** @param onGivenUp  called when the peer has to be disconnected, in a turn of its own */
  constructor(stream: ByteStream, unread: UnreadReplies, onGivenUp: () => void) {
    super(stream);
    this.unread = unread;
    this.onGivenUp = onGivenUp;
    unread.add(this);
  }

  /** Call after each reply, which may exceed the server's memory limit. */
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
    // Nobody will read that.
    if (this.isOver) this.writer.truncate(0);
    this.nextCount = this.writer.position + UNCOUNTED_BYTES;
    const bytes = this.unsentBytes + (this.isBlocked ? this.behindBytes : 0);
    const change = bytes - this.heldBytes;
    this.heldBytes = bytes;
    if (change !== 0) this.unread.changed(change);
  }
}
