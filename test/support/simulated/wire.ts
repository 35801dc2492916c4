import type { SimulatedClock } from "./clock.ts";

export const SEGMENT_BYTES = 8_192;

/** A message on a connection. */
export interface Transfer {
  bytes: number;
  /** Whether the connection has ended, so that the rest is not sent. */
  readonly isCancelled: () => boolean;
  /** Called when a segment has left, with true for the last one. */
  readonly onSegment: (isLast: boolean) => void;
}

/** One direction of a link with limited bandwidth. Each connection sends in order, and connections take turns. */
export class Wire {
  sentBytes = 0;
  bytesPerMs: number = Number.POSITIVE_INFINITY;
  private readonly clock: SimulatedClock;
  /** The messages of each connection. The first connection sends next. */
  private readonly queues = new Map<object, Transfer[]>();
  private isBusy = false;

  constructor(clock: SimulatedClock) {
    this.clock = clock;
  }

  send(connection: object, transfer: Transfer): void {
    const queue = this.queues.get(connection) ?? [];
    this.queues.set(connection, queue);
    queue.push(transfer);
    if (!this.isBusy) this.sendSegment();
  }

  private sendSegment(): void {
    const [next] = this.queues;
    this.isBusy = next !== undefined;
    if (next === undefined) return;
    const [connection, queue] = next;
    const transfer = queue[0]!;
    const bytes = Math.min(transfer.bytes, SEGMENT_BYTES);
    this.clock.after(bytes / this.bytesPerMs, () => {
      this.sentBytes += bytes;
      transfer.bytes -= bytes;
      if (transfer.bytes === 0) queue.shift();
      this.queues.delete(connection);
      if (queue.length > 0 && !transfer.isCancelled()) this.queues.set(connection, queue);
      transfer.onSegment(transfer.bytes === 0);
      this.sendSegment();
    });
  }
}
