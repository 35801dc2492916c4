import { RECORD_OVERHEAD_BYTES, type RecordQueue } from "../message/record-queue.ts";
import { GUARANTEED_CALL_BYTES, type InFlightMemory } from "./in-flight-memory.ts";
import type { UploadSlots } from "./upload-slots.ts";

/** The approximate heap use of a connection. */
const CONNECTION_BYTES = 16 * 1024;

/** The memory limits that all connections of a server share. */
export interface SharedCallMemory {
  readonly inFlight: InFlightMemory;
  readonly uploads: UploadSlots | undefined;
}

/** Counts one connection's calls in flight, and holds its share of the server's memory for calls. */
export class CallLoad {
  /** The number of calls in flight. */
  calls = 0;
  private bytes = 0;
  private waitingBytes = 0;
  private waitingHeapBytes = 0;
  private readonly shared: SharedCallMemory;
  private readonly wake: () => void;

  /** @param wake  called when the connection may get the memory that it has waited for */
  constructor(shared: SharedCallMemory, wake: () => void) {
    this.shared = shared;
    this.wake = wake;
  }

  /** Whether the calls in flight have used up the bytes that every connection is guaranteed. */
  get isLarge(): boolean {
    return this.bytes >= GUARANTEED_CALL_BYTES;
  }

  add(bytes: number): void {
    this.calls += 1;
    this.bytes += bytes;
    this.shared.inFlight.add(bytes);
  }

  remove(bytes: number): void {
    this.calls -= 1;
    this.bytes -= bytes;
    this.shared.inFlight.remove(bytes);
    // A slot is for one large call, so that a long batch cannot keep it from other connections.
    if (bytes >= GUARANTEED_CALL_BYTES && !this.isLarge) this.releaseUploadSlot();
  }

  /** Counts the calls that the connection has received, but cannot start yet, and checks the server's ceiling. */
  countHeld(held: RecordQueue): void {
    if (held.bytes !== this.waitingBytes) this.setWaiting(held.bytes, held.length * RECORD_OVERHEAD_BYTES);
    else if (this.calls > 0) this.shared.inFlight.check();
  }

  /** Counts the connection itself, which its calls keep in memory, and `connectionsLimit` no longer covers. */
  connectionClosed(): void {
    this.setWaiting(0, CONNECTION_BYTES);
  }

  /** Frees the rest of a closed connection's share, after its last call. */
  release(): void {
    this.setWaiting(0, 0);
    this.releaseUploadSlot();
  }

  /** Whether an unfinished record of this size may grow only in an upload slot, or with a loan. */
  needsUploadSlot(unfinishedBytes: number): boolean {
    return this.shared.uploads !== undefined && unfinishedBytes >= GUARANTEED_CALL_BYTES;
  }

  /** Takes or frees a slot for a large call. Returns false if the unfinished record must wait for memory. */
  updateUploadSlot(unfinishedBytes: number, queuedBytes: number): boolean {
    const { uploads } = this.shared;
    if (uploads === undefined) return true;
    if (this.needsUploadSlot(unfinishedBytes))
      return uploads.acquire(this.wake) || uploads.borrow(this.wake, unfinishedBytes + queuedBytes);
    if (queuedBytes + this.bytes < GUARANTEED_CALL_BYTES) uploads.release(this.wake);
    return true;
  }

  /**
   * Whether a record behind calls that have not finished may grow. A large one needs a loan even if the
   * connection has a slot, because the slot passes on when the call before it ends.
   */
  mayReadAhead(unfinishedBytes: number, queuedBytes: number): boolean {
    const { waitingBytes, readAheadLimitBytes } = this.shared.inFlight;
    if (queuedBytes > 0 && waitingBytes >= readAheadLimitBytes) return false;
    if (!this.needsUploadSlot(unfinishedBytes)) return true;
    return this.shared.uploads?.borrow(this.wake, unfinishedBytes + queuedBytes) === true;
  }

  private releaseUploadSlot(): void {
    this.shared.uploads?.release(this.wake);
  }

  private setWaiting(bytes: number, heapBytes: number): void {
    const moreBytes = bytes - this.waitingBytes;
    const moreHeapBytes = heapBytes - this.waitingHeapBytes;
    this.waitingBytes = bytes;
    this.waitingHeapBytes = heapBytes;
    this.shared.inFlight.addWaiting(moreBytes, moreHeapBytes);
  }
}
