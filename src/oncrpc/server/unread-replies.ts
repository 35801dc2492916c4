import { memoryLimit } from "../../base/memory-limit.ts";
import { LARGE_REPLY_BYTES } from "../policy.ts";
import { FREED_SHARE, giveUpWorst, type Holding } from "./give-up.ts";
import type { ServerLimits } from "./server-limits.ts";

const LARGEST_SHARE = 3 / 4;

/** The output that is buffered for one connection until its peer reads it. */
export interface UnreadOutput extends Holding {
  /** Writes as much buffered output as the stream accepts. */
  flush(): void;
}

/**
 * Counts the memory of unread replies on all connections (ADR 64). At the limit, large replies wait for room.
 *
 * Small replies, and those of handlers that are already running, cannot wait. They use a reserve beyond the limit. Only
 * if that runs out are connections closed at once.
 */
export class UnreadReplies {
  /** The number of connections that were closed to free memory. */
  givenUp = 0;
  limitBytes: number;
  /** Whether large replies must wait. It stays true until the connections that wait have had their turn. */
  isFull = false;
  /** The unsent output at which a connection starts no further call. It is low while the room is full. */
  connectionLimitBytes: number;
  private readonly unsentLimitBytes: number;
  private reserveBytes: number;
  /** The memory at which the reserve begins. It follows a lowered limit only as fast as the replies leave. */
  private reserveFromBytes: number;
  private readonly onFreed: ((bytes: number) => void) | undefined;
  private readonly outputs = new Set<UnreadOutput>();
  private readonly waiters = new Set<() => void>();
  private bytes = 0;
  private isRelieving = false;
  private isOpenScheduled = false;

  /**
   * @param isDefault  whether `allUnsentLimitBytes` has its default, which says nothing about the memory to spare
   * @param onFreed  called with the size of replies that have been sent or dropped
   */
  constructor(
    { allUnsentLimitBytes, unsentLimitBytes }: ServerLimits,
    isDefault: boolean,
    onFreed?: (bytes: number) => void,
  ) {
    this.onFreed = onFreed;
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

  /** The number of connections that wait for room. */
  get waitingCount(): number {
    return this.waiters.size;
  }

  /** Whether a connection waits for room that the others hold. */
  get isWanted(): boolean {
    return this.waiters.size > 0 && this.bytes >= this.limitBytes;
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

  /** Calls `onRoom` when there is room, after those that have waited longer. Call it only while the room is full. */
  wait(onRoom: () => void): void {
    this.waiters.add(onRoom);
  }

  cancelWait(onRoom: () => void): void {
    this.waiters.delete(onRoom);
  }

  /** Adds `bytes`, which may be negative, to the total. */
  changed(bytes: number): void {
    this.bytes += bytes;
    if (bytes < 0) this.onFreed?.(-bytes);
    this.reserveFromBytes = Math.max(this.limitBytes, Math.min(this.reserveFromBytes, this.bytes));
    const isExceeded = this.isFull ? this.bytes > this.ceilingBytes : this.bytes >= this.limitBytes;
    if (isExceeded && !this.isRelieving) this.relieve();
    if (this.bytes >= this.limitBytes) {
      if (!this.isRelieving) this.setFull(true);
    } else if (this.isFull && !this.isOpenScheduled) {
      // The connection that has freed the room is still at work, and must not take it before those that wait.
      this.isOpenScheduled = true;
      process.nextTick(() => this.open());
    }
  }

  private get ceilingBytes(): number {
    return this.reserveFromBytes + this.reserveBytes;
  }

  private setFull(isFull: boolean): void {
    this.isFull = isFull;
    this.connectionLimitBytes = isFull
      ? Math.min(this.unsentLimitBytes, LARGE_REPLY_BYTES)
      : this.unsentLimitBytes;
  }

  private open(): void {
    this.isOpenScheduled = false;
    this.setFull(this.bytes >= this.limitBytes);
    for (const onRoom of this.waiters) {
      if (this.isFull) return;
      this.waiters.delete(onRoom);
      onRoom();
    }
  }

  private relieve(): void {
    this.isRelieving = true;
    // Flush first, because recent replies may not have been written to their sockets yet.
    for (const output of this.outputs) output.flush();
    if (this.bytes > this.ceilingBytes) {
      const enoughBytes = this.ceilingBytes * (1 - FREED_SHARE);
      this.givenUp += giveUpWorst(this.outputs, () => this.bytes <= enoughBytes);
    }
    this.isRelieving = false;
  }
}
