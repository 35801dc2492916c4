import { RecordReader, type RecordReaderOptions } from "../message/record-reader.ts";
import type { Holding } from "./give-up.ts";
import type { Stall } from "./stalls.ts";
import type { UnfinishedRecords } from "./unfinished-records.ts";

/** A record that lacks more bytes than this was probably cut off by the network, and its mark is correct. */
const SURPLUS_BYTES_MAX = 16;

/** Reads the records of one server connection, and tracks how long the current record has been incomplete. */
export class CallInput extends RecordReader implements Holding {
  /** The time at which the incomplete record began to arrive, or undefined between records. */
  heldSinceMs: number | undefined;
  private readonly unfinished: UnfinishedRecords;
  private readonly onGivenUp: () => void;
  private isPaused = false;
  private resumedMs = 0;
  /** The number of bytes that the last complete record lacked until its last chunk arrived. */
  private lateBytes = 0;

  /** @param onGivenUp  called in the next tick if the connection must be closed to free memory */
  constructor(options: RecordReaderOptions, unfinished: UnfinishedRecords, onGivenUp: () => void) {
    super({ ...options, budget: unfinished });
    this.unfinished = unfinished;
    this.onGivenUp = onGivenUp;
    unfinished.add(this);
  }

  /** The start of the record timeout, or undefined if it is not running. It restarts when paused reading resumes. */
  get lateSinceMs(): number | undefined {
    if (this.isPaused || this.heldSinceMs === undefined) return undefined;
    return Math.max(this.heldSinceMs, this.resumedMs);
  }

  /**
   * The number of bytes by which a record mark seems too long, or 0. Use it when the stream has ended or failed. Such a
   * record either stays incomplete, or takes its last bytes from the next record, which is then unreadable.
   */
  get surplusBytes(): number {
    if (!this.isInsideRecord) return 0;
    return [this.lateBytes, this.missingBytes].find((bytes) => bytes > 0 && bytes <= SURPLUS_BYTES_MAX) ?? 0;
  }

  override push(chunk: Uint8Array): readonly Uint8Array[] {
    const wasInsideRecord = this.isInsideRecord;
    const { missingBytes } = this;
    const records = super.push(chunk);
    const { isInsideRecord } = this;
    if (records.length > 0) this.lateBytes = records.length === 1 && isInsideRecord ? missingBytes : 0;
    if (!isInsideRecord) this.heldSinceMs = undefined;
    else if (!wasInsideRecord || records.length > 0) this.heldSinceMs = performance.now();
    return records;
  }

  /** Suspends the record timeout while the server is not reading from the peer. */
  pause(): void {
    this.isPaused = true;
  }

  resume(): void {
    this.isPaused = false;
    this.resumedMs = performance.now();
  }

  postponeTimeout(stall: Stall): void {
    const sinceMs = this.lateSinceMs;
    if (sinceMs !== undefined) this.resumedMs = stall.postpone(sinceMs);
  }

  override close(): void {
    super.close();
    this.unfinished.delete(this);
  }

  giveUp(): void {
    this.abandon();
    process.nextTick(this.onGivenUp);
  }
}
