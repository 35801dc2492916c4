import { memoryLimit } from "../../base/memory-limit.ts";
import { WaitQueue } from "../../base/wait-queue.ts";
import { LARGE_REPLY_BYTES, MEMORY_CHECK_MS } from "../policy.ts";
import { FREED_SHARE, giveUpWorst, type Holding } from "./give-up.ts";
import { SERVER_CLOCK } from "./server-clock.ts";
import type { ServerLimits } from "./server-limits.ts";

const LARGEST_SHARE = 3 / 4;

/** The output that is buffered for one connection until its peer reads it. */
export interface UnreadOutput extends Holding {
  /** Writes as much buffered output as the stream accepts. */
  flush(): void;
}

/** A large reply, or a call that may have one, which waits for room. */
export interface ReplyWaiter {
  hasRoom(): boolean;
  start(): void;
  /** Called instead of `start` if the connection closes. */
  cancel?(): void;
}

/**
 * Counts the memory of unread replies on all connections. At the limit, large replies wait for room.
 *
 * Small replies, and those of handlers that are already running, cannot wait. They use a reserve beyond the limit. Only
 * if that runs out are connections closed at once.
 */
export class UnreadReplies {
  /** The number of connections that were closed to free memory. */
  givenUp = 0;
  limitBytes: number;
  isAtLimit = false;
  /** The unsent output at which a connection starts no further call. It is low while the room is full. */
  connectionLimitBytes: number;
  /** The most that any connection has counted. */
  largestBytes = 0;
  /** Returns whether connections must be closed although the reserve has room, because the process has none. */
  isOverflowing: () => boolean = () => false;
  readonly waiting: WaitQueue<object, ReplyWaiter> = new WaitQueue(SERVER_CLOCK, {
    hasRoom: (waiter) => waiter.hasRoom(),
    start: (waiter) => waiter.start(),
    checkMs: MEMORY_CHECK_MS,
    check: () => this.waiting.startWaiting(),
  });
  private readonly unsentLimitBytes: number;
  private reserveBytes: number;
  /** The memory at which the reserve begins. It follows a lowered limit only as fast as the replies leave. */
  private reserveFromBytes: number;
  private readonly outputs = new Set<UnreadOutput>();
  private bytes = 0;
  private isRelieving = false;

  /** @param isDefault  whether `allUnsentLimitBytes` has its default, which says nothing about the memory to spare */
  constructor({ allUnsentLimitBytes, unsentLimitBytes }: ServerLimits, isDefault: boolean) {
    this.limitBytes = allUnsentLimitBytes;
    this.reserveFromBytes = allUnsentLimitBytes;
    const spareBytes = isDefault ? memoryLimit.latest.bytes / 2 - allUnsentLimitBytes : 0;
    this.reserveBytes = Math.max(allUnsentLimitBytes, spareBytes);
    this.unsentLimitBytes = unsentLimitBytes;
    this.connectionLimitBytes = unsentLimitBytes;
  }

  /** The most that one connection counts towards the limit, so that one slow reader does not stop all large replies. */
  get shareLimitBytes(): number {
    return Math.floor(this.limitBytes * LARGEST_SHARE);
  }

  get usedBytes(): number {
    return this.bytes;
  }

  setLimits(limitBytes: number, reserveBytes: number): void {
    this.limitBytes = limitBytes;
    this.reserveBytes = reserveBytes;
    this.changed(0);
  }

  add(output: UnreadOutput): void {
    this.outputs.add(output);
  }

  delete(output: UnreadOutput): void {
    this.outputs.delete(output);
  }

  /** Adds `bytes`, which may be negative, to the total. */
  changed(bytes: number): void {
    this.bytes += bytes;
    this.reserveFromBytes = Math.max(this.limitBytes, Math.min(this.reserveFromBytes, this.bytes));
    if (this.isRelieving) return;
    const hasReachedLimit = this.bytes >= this.limitBytes && !this.isAtLimit;
    if (hasReachedLimit || this.bytes > this.ceilingBytes || this.isOverflowing()) this.relieve();
    this.isAtLimit = this.bytes >= this.limitBytes;
    this.connectionLimitBytes = this.isAtLimit
      ? Math.min(this.unsentLimitBytes, LARGE_REPLY_BYTES)
      : this.unsentLimitBytes;
    if (bytes <= 0) this.waiting.scheduleStart();
  }

  private get ceilingBytes(): number {
    return this.reserveFromBytes + this.reserveBytes;
  }

  private relieve(): void {
    this.isRelieving = true;
    // Flush first, because recent replies may not have been written to their sockets yet.
    for (const output of this.outputs) output.flush();
    if (this.bytes > this.ceilingBytes || this.isOverflowing()) {
      const enoughBytes = Math.min(this.ceilingBytes, this.bytes) * (1 - FREED_SHARE);
      this.givenUp += giveUpWorst(this.outputs, () => this.bytes <= enoughBytes);
    }
    this.isRelieving = false;
    this.waiting.scheduleStart();
  }
}
