import { heapLimitBytes } from "../../base/memory-limit.ts";
import type { ServerLimits } from "./server-limits.ts";

/**
 * A connection may start a call while its calls in progress have fewer bytes than this, whatever other connections hold.
 * One client's large calls therefore cannot stop the other clients. It is also the size of libtirpc's receive buffer.
 */
export const GUARANTEED_CALL_BYTES: number = 64 * 1024;

/** The approximate heap use of a call in flight, excluding its arguments. */
export const CALL_BYTES: number = 1024;

/** The share of V8's heap that calls may take. Small calls cost mainly heap, and large calls mainly buffers. */
const HEAP_SHARE = 1 / 4;
/** The share of the ceilings below which reading resumes, so that it does not stop again after each call. */
const RESUME_SHARE = 7 / 8;

/**
 * Counts the memory of the calls that a server has received and not finished, including those of closed connections.
 *
 * | level | when | effect |
 * |---|---|---|
 * | full | the calls in flight reach `allInFlightLimitBytes` | each connection keeps only its guaranteed share |
 * | exhausted | those shares, and the calls waiting behind them, add up to a ceiling | no connection reads |
 */
export class InFlightMemory {
  isExhausted = false;
  /** The memory of the calls that have been received and cannot start yet. */
  waitingBytes = 0;
  /** Connections read past their waiting calls only while `waitingBytes` is below this. */
  readAheadLimitBytes: number = Number.POSITIVE_INFINITY;
  /** Called when a large call has ended or started, so that others can use its room. */
  onLargeCallEnded: () => void = () => {};
  private readonly limitBytes: number;
  private readonly ceilingBytes: number;
  private readonly heapCeilingBytes: number;
  private readonly onChanged: () => void;
  private bytes = 0;
  private heapBytes = 0;

  /** @param onChanged  called when `isExhausted` has changed */
  constructor({ allInFlightLimitBytes, recordLimitBytes }: Required<ServerLimits>, onChanged: () => void) {
    this.limitBytes = allInFlightLimitBytes;
    // A single connection can exceed the limit by one record, and must not reach the ceiling.
    this.ceilingBytes = 2 * allInFlightLimitBytes + recordLimitBytes;
    this.heapCeilingBytes = Number.isFinite(allInFlightLimitBytes)
      ? heapLimitBytes() * HEAP_SHARE
      : Number.POSITIVE_INFINITY;
    this.onChanged = onChanged;
  }

  /** The size of the calls that are in flight or wait to start. */
  get usedBytes(): number {
    return this.bytes + this.waitingBytes;
  }

  get isFull(): boolean {
    return this.bytes >= this.limitBytes;
  }

  add(bytes: number): void {
    this.bytes += bytes;
    this.heapBytes += CALL_BYTES;
  }

  remove(bytes: number): void {
    this.bytes -= bytes;
    this.heapBytes -= CALL_BYTES;
    if (this.isExhausted) this.check();
  }

  /** Counts a change in the memory that is held beside the calls in flight. The amounts may be negative. */
  addWaiting(bytes: number, heapBytes: number): void {
    this.waitingBytes += bytes;
    this.heapBytes += heapBytes;
    this.check();
  }

  /** Updates `isExhausted`. Call it after a batch of `add`s, before more is read. */
  check(): void {
    const share = this.isExhausted ? RESUME_SHARE : 1;
    const isExhausted =
      this.bytes + this.waitingBytes >= share * this.ceilingBytes ||
      this.heapBytes >= share * this.heapCeilingBytes;
    if (isExhausted === this.isExhausted) return;
    this.isExhausted = isExhausted;
    this.onChanged();
  }
}
