import type { UnreadReplies } from "./unread-replies.ts";

interface WaitingReply {
  readonly bytes: number;
  readonly onReserved: (release: () => void) => void;
}

/**
 * One connection's large replies that wait for the server's room. Each gets a reservation, and is then built. A
 * connection has one reservation at a time, so a peer that does not read cannot reserve all the room.
 */
export class LargeReplies {
  private readonly unread: UnreadReplies;
  private readonly waiting: WaitingReply[] = [];
  private hasReservation = false;

  constructor(unread: UnreadReplies) {
    this.unread = unread;
  }

  /** Resolves when `bytes` are reserved, with the function that frees them. */
  reserve(bytes: number): Promise<() => void> {
    return new Promise((onReserved) => {
      this.waiting.push({ bytes, onReserved });
      this.advance();
    });
  }

  /** Ends all waits, because the connection has closed. */
  close(): void {
    this.unread.cancelWait(this.advance);
    for (const { onReserved } of this.waiting.splice(0)) onReserved(() => {});
  }

  private readonly advance = (): void => {
    const { unread } = this;
    if (this.hasReservation || this.waiting.length === 0) return;
    if (unread.isFull) {
      unread.wait(this.advance);
      return;
    }
    const { bytes, onReserved } = this.waiting.shift()!;
    const countedBytes = Math.min(bytes, unread.shareLimitBytes);
    this.hasReservation = true;
    unread.changed(countedBytes);
    onReserved(() => {
      this.hasReservation = false;
      unread.changed(-countedBytes);
      // Let the reply that replaces the reservation be counted first.
      queueMicrotask(this.advance);
    });
  };
}
