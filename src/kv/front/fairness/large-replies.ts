import type { UnreadReplies } from "../../../oncrpc/server/unread-replies.ts";

/**
 * One connection's large replies that wait for the server's room. Each gets a reservation, and is then built. A
 * connection has one reservation at a time, so a peer that does not read cannot reserve all the room.
 */
export class LargeReplies {
  private readonly unread: UnreadReplies;
  private hasReservation = false;

  constructor(unread: UnreadReplies) {
    this.unread = unread;
  }

  /** Resolves when `bytes` are reserved, with the function that frees them. */
  reserve(bytes: number): Promise<() => void> {
    const { unread } = this;
    return new Promise((onReserved) => {
      unread.waiting.add(this, {
        hasRoom: () => !this.hasReservation && !unread.isAtLimit,
        start: () => onReserved(this.take(bytes)),
        cancel: () => onReserved(() => {}),
      });
    });
  }

  /** Ends all waits, because the connection has closed. */
  close(): void {
    for (const waiter of this.unread.waiting.delete(this)) waiter.cancel?.();
  }

  private take(bytes: number): () => void {
    const { unread } = this;
    const countedBytes = Math.min(bytes, unread.shareLimitBytes);
    this.hasReservation = true;
    unread.changed(countedBytes);
    return () => {
      this.hasReservation = false;
      unread.changed(-countedBytes);
    };
  }
}
