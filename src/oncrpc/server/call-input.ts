import type { ConnectionBudget, Upload } from "../connection-budget.ts";
import { RecordReader, type RecordReaderOptions } from "../message/record-reader.ts";
import { FRAGMENTED_UPLOAD_BYTES, UPLOAD_BYTES } from "../policy.ts";
import type { Holding } from "./give-up.ts";
import type { Stall } from "./stalls.ts";
import type { UnfinishedRecords } from "./unfinished-records.ts";

/** A record that lacks more bytes than this was probably cut off by the network, and its mark is correct. */
const SURPLUS_BYTES_MAX = 16;
/** The buffer of a record for which room is reserved grows by this factor, so that its data is rarely copied twice. */
const UPLOAD_GROWTH_FACTOR = 32;

/**
 * Reads the records of one server connection, and tracks how long the current record has been incomplete. With a
 * `ConnectionBudget`, a large record is an `Upload`, which may have to wait for room.
 */
export class CallInput extends RecordReader implements Holding {
  /** The time at which the incomplete record began to arrive, or undefined between records. */
  private beganMs: number | undefined;
  private uploads: Pick<ConnectionBudget, "beginUpload" | "hasMemory"> | undefined;
  private upload: Upload | undefined;
  /** Whether `upload` belongs to a complete record. It keeps its room until that call has started. */
  private isUploadComplete = false;
  private readonly unfinished: UnfinishedRecords;
  private readonly onGivenUp: () => void;
  private isPaused = false;
  private resumedMs = 0;
  /** The number of bytes that the last complete record lacked until its last chunk arrived. */
  private lateBytes = 0;

  /** @param onGivenUp  called in the next tick if the connection must be closed to free memory */
  constructor(
    options: RecordReaderOptions,
    unfinished: UnfinishedRecords,
    uploads: CallInput["uploads"],
    onGivenUp: () => void,
  ) {
    super({ ...options, budget: unfinished });
    this.uploads = uploads;
    this.unfinished = unfinished;
    this.onGivenUp = onGivenUp;
    unfinished.add(this);
  }

  /** An upload that makes progress within its reserved room is never given up. */
  get heldSinceMs(): number | undefined {
    return this.hasRoomReserved ? undefined : this.beganMs;
  }

  /** Whether the incomplete record is an upload. */
  get isUpload(): boolean {
    if (this.uploads === undefined) return false;
    const announcedBytes = this.receivedBytes + this.missingBytes;
    return announcedBytes > (this.isFragmented ? UPLOAD_BYTES / 2 : UPLOAD_BYTES);
  }

  /** The start of the record timeout, or undefined if it is not running. It restarts when paused reading resumes. */
  get lateSinceMs(): number | undefined {
    if (this.isPaused || this.beganMs === undefined) return undefined;
    return Math.max(this.beganMs, this.resumedMs);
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
    if (!isInsideRecord) this.beganMs = undefined;
    else if (!wasInsideRecord || records.length > 0) this.beganMs = performance.now();
    if (this.upload !== undefined && records.length > 0) this.isUploadComplete = true;
    return records;
  }

  /** Returns false if the incomplete record must wait for room. Call it only when all complete records have started. */
  mayContinue(): boolean {
    if (this.beganMs === undefined && this.upload === undefined) return true;
    if (this.isUploadComplete) this.endUpload();
    if (!this.isUpload) return true;
    // A call that could not start would take the room of other connections' uploads.
    if (this.upload === undefined && !this.uploads!.hasMemory()) return false;
    const { receivedBytes } = this;
    const announcedBytes = receivedBytes + this.missingBytes;
    this.upload ??= this.uploads!.beginUpload(
      this.isFragmented ? Math.max(announcedBytes, FRAGMENTED_UPLOAD_BYTES) : announcedBytes,
    );
    return this.upload.mayContinue(receivedBytes);
  }

  /** Frees this connection from the limits on uploads and on unfinished records. */
  exempt(): void {
    this.endUpload();
    this.uploads = undefined;
    this.leaveBudget();
    this.unfinished.delete(this);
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
    this.endUpload();
    this.unfinished.delete(this);
  }

  giveUp(): void {
    this.abandon();
    process.nextTick(this.onGivenUp);
  }

  protected override get growthFactor(): number {
    if (!this.isUpload) return super.growthFactor;
    return this.hasRoomReserved ? UPLOAD_GROWTH_FACTOR : 1;
  }

  private get hasRoomReserved(): boolean {
    return this.upload?.isRunning === true && !this.isUploadComplete;
  }

  private endUpload(): void {
    const { upload } = this;
    this.upload = undefined;
    this.isUploadComplete = false;
    upload?.end();
  }
}
