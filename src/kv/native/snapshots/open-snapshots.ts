import type { Clock } from "../../platform/ports.ts";
import type { OutgoingSnapshot } from "../store/outgoing-snapshot.ts";

/**
 * What one answer holds at most, but for a single larger record: reading and checking it takes some
 * milliseconds.
 */
export const PIECE_ITEMS = 1_000;
/** A reader that has asked for nothing for this long has ended, or has gone to another server. */
const IDLE_LIMIT_MS = 30_000;

interface Open {
  readonly id: number;
  readonly snapshot: OutgoingSnapshot;
  usedMs: number;
}

/** Snapshots that are being read, one a reader, each as long as its reader comes back for more. */
export class OpenSnapshots<Reader> {
  private readonly clock: Clock;
  private readonly open = new Map<Reader, Open>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get size(): number {
    return this.open.size;
  }

  has(reader: Reader): boolean {
    return this.open.has(reader);
  }

  /** Opens one, in the place of that which the reader had. */
  set(reader: Reader, id: number, snapshot: OutgoingSnapshot): void {
    this.open.set(reader, { id, snapshot, usedMs: this.clock.nowMs() });
  }

  /** The snapshot that the reader opened under this id; undefined when it is not open any more. */
  use(reader: Reader, id: number): OutgoingSnapshot | undefined {
    const open = this.open.get(reader);
    if (open === undefined || open.id !== id) return undefined;
    open.usedMs = this.clock.nowMs();
    return open.snapshot;
  }

  *snapshots(): Iterable<[Reader, OutgoingSnapshot]> {
    for (const [reader, { snapshot }] of this.open) yield [reader, snapshot];
  }

  delete(reader: Reader): void {
    this.open.delete(reader);
  }

  dropIdle(): void {
    const nowMs = this.clock.nowMs();
    for (const [reader, { usedMs }] of this.open)
      if (nowMs - usedMs >= IDLE_LIMIT_MS) this.open.delete(reader);
  }
}
