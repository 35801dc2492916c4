import type { Clock } from "../../platform/ports.ts";
import { SNAPSHOT_IDLE_MS } from "../policy.ts";
import type { OutgoingSnapshot } from "../store/outgoing-snapshot.ts";

/** The maximum number of records or state items in one response. Reading and checking them takes a few milliseconds. */
export const PIECE_ITEMS = 1_000;

interface Open {
  readonly id: number;
  readonly snapshot: OutgoingSnapshot;
  usedMs: number;
}

/** The open snapshots, at most one per reader. Each stays open while its reader keeps requesting pieces. */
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

  /** Registers a reader's snapshot, replacing any that it had open. */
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
    if (this.open.size === 0) return;
    const nowMs = this.clock.nowMs();
    for (const [reader, { usedMs }] of this.open)
      if (nowMs - usedMs >= SNAPSHOT_IDLE_MS) this.open.delete(reader);
  }
}
