import type { ConnectionTurns } from "../connection-budget.ts";
import type { WriterLeniency } from "../message/lenient-writer.ts";
import { BULK_TLS_AFTER_BYTES, TLS_PART_BYTES } from "../policy.ts";
import type { ByteStream } from "../stream/byte-stream.ts";
import { CorkedOutput, NEW_BUFFER_BYTES, PART_BYTES } from "../stream/corked-output.ts";
import type { OutputBuffers } from "./output-buffers.ts";
import type { SharedMemory } from "./rpc-connection.ts";
import type { UnreadOutput, UnreadReplies } from "./unread-replies.ts";

/** Up to this many bytes of replies may be written before the server's memory accounting is updated. */
const UNCOUNTED_BYTES = 16 * 1024;
/** The largest write to a peer that keeps up. An NFS reply of 1 MiB then costs one system call, and wakes its reader once. */
const FAST_PART_BYTES = 5 * PART_BYTES;

/**
 * The output of a server over one connection. Unread output counts towards the limit for all peers together.
 */
export class ReplyOutput extends CorkedOutput implements UnreadOutput {
  heldBytes = 0;
  /** Since when the peer has read none of its pending output. */
  heldSinceMs: number | undefined;
  /** Memory held by work that is blocked until the peer reads. */
  behindBytes = 0;
  /** Whether the limit on unread replies does not apply to this connection. */
  isExempt = false;
  private readonly unread: UnreadReplies;
  private readonly buffers: OutputBuffers;
  private readonly turns: Pick<ConnectionTurns, "noteSending"> | undefined;
  private readonly onGivenUp: () => void;
  /** The size of the grown encoding buffer that counts towards `OutputBuffers.grown`. */
  private grownBytes = 0;
  /** The bytes that have been sent in small parts over TLS. */
  private smallPartsBytes = 0;
  private isBulk = false;
  /** Whether the kernel has taken the last large reply at once. */
  private keepsUp = false;
  /** The writer position at which memory is next counted. */
  private nextCount = UNCOUNTED_BYTES;
  private isOver = false;

  /** @param onGivenUp  called in the next tick if the connection must be closed to free memory */
  constructor(
    stream: ByteStream,
    leniency: WriterLeniency,
    { unread, outputBuffers }: SharedMemory,
    turns: ReplyOutput["turns"],
    onGivenUp: () => void,
  ) {
    super(stream, leniency);
    this.unread = unread;
    this.buffers = outputBuffers;
    this.turns = turns;
    this.onGivenUp = onGivenUp;
    unread.add(this);
  }

  /** Updates the memory accounting. Call it after each reply, since any reply may exceed the server's limit. */
  replied(): void {
    const { position } = this.writer;
    if (position < this.nextCount) return;
    if (!this.isExempt) this.turns?.noteSending(position - this.nextCount + UNCOUNTED_BYTES);
    this.count();
  }

  override flush(): void {
    const isLarge = this.writer.position > PART_BYTES;
    super.flush();
    // A server that gives turns keeps the small parts, by which it measures a connection's share.
    if (isLarge) this.keepsUp = !this.isBlocked && this.turns === undefined;
    if (this.isBlocked) this.heldSinceMs ??= performance.now();
    else if (this.writer.capacityBytes > NEW_BUFFER_BYTES + this.grownBytes) this.keepOrShrink();
    this.count();
  }

  /** Replaces a grown encoding buffer, unless it is in use. */
  shrink(): void {
    if (this.writer.position > 0) return;
    if (this.writer.capacityBytes > NEW_BUFFER_BYTES) this.writer.take(NEW_BUFFER_BYTES);
    this.buffers.grown.give(this.grownBytes);
    this.grownBytes = 0;
  }

  /** Frees this connection from the limit on unread replies, and from small parts. */
  exempt(): void {
    this.isExempt = true;
    this.count();
    this.unread.delete(this);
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
    this.shrink();
    if (this.isBulk) this.buffers.endBulk();
    this.isBulk = false;
  }

  giveUp(): void {
    this.close();
    process.nextTick(this.onGivenUp);
  }

  protected override get partBytes(): number {
    if (this.keepsUp && this.stream.tls === undefined) return FAST_PART_BYTES;
    return this.isBulk || this.isExempt || this.stream.tls === undefined ? PART_BYTES : TLS_PART_BYTES;
  }

  protected override waitsForPart(bytes: number): void {
    if (this.isExempt || this.isOver) return;
    this.turns?.noteSending(bytes);
    if (this.partBytes >= PART_BYTES) return;
    this.smallPartsBytes += Math.min(bytes, TLS_PART_BYTES);
    this.isBulk = this.smallPartsBytes >= BULK_TLS_AFTER_BYTES && this.buffers.tryBulk();
  }

  private keepOrShrink(): void {
    const grownBytes = this.writer.capacityBytes - NEW_BUFFER_BYTES;
    if (!this.isOver && this.buffers.grown.take(grownBytes - this.grownBytes)) this.grownBytes = grownBytes;
    else this.shrink();
  }

  private get usedBytes(): number {
    if (this.isExempt) return 0;
    if (!this.isBlocked) return this.writer.position;
    return this.unsentBytes + this.spentBytes + this.behindBytes;
  }

  private count(): void {
    // Discard replies that were written after the connection closed.
    if (this.isOver) this.writer.truncate(0);
    this.nextCount = this.writer.position + UNCOUNTED_BYTES;
    const { usedBytes } = this;
    if (usedBytes === this.heldBytes) return;
    const bytes = Math.min(usedBytes, this.unread.shareLimitBytes);
    const change = bytes - this.heldBytes;
    this.heldBytes = bytes;
    if (bytes > this.unread.largestBytes) this.unread.largestBytes = bytes;
    if (change !== 0) this.unread.changed(change);
  }
}
