import { RECORD_OVERHEAD_BYTES, type RecordQueue } from "../message/record-queue.ts";
import { GUARANTEED_CALL_BYTES } from "./in-flight-memory.ts";
import type { SharedMemory } from "./rpc-connection.ts";

/** The approximate heap use of a connection. */
const CONNECTION_BYTES = 16 * 1024;

/** Counts one connection's calls in flight, and holds its share of the server's memory for calls. */
export class CallLoad {
  /** The number of calls in flight. */
  calls = 0;
  private bytes = 0;
  private waitingBytes = 0;
  private waitingHeapBytes = 0;
  private readonly shared: SharedMemory;

  constructor(shared: SharedMemory) {
    this.shared = shared;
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
    if (bytes >= GUARANTEED_CALL_BYTES) this.shared.inFlight.onLargeCallEnded();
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
  }

  /** Whether the server has memory to read past this connection's waiting calls. */
  get mayReadAhead(): boolean {
    const { waitingBytes, readAheadLimitBytes } = this.shared.inFlight;
    return this.waitingBytes === 0 || waitingBytes < readAheadLimitBytes;
  }

  private setWaiting(bytes: number, heapBytes: number): void {
    const moreBytes = bytes - this.waitingBytes;
    const moreHeapBytes = heapBytes - this.waitingHeapBytes;
    this.waitingBytes = bytes;
    this.waitingHeapBytes = heapBytes;
    this.shared.inFlight.addWaiting(moreBytes, moreHeapBytes);
    if (-moreBytes >= GUARANTEED_CALL_BYTES) this.shared.inFlight.onLargeCallEnded();
  }
}
