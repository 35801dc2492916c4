import { memoryLimit } from "../../base/memory-limit.ts";
import type { Upload } from "../connection-budget.ts";
import { FRAGMENTED_UPLOAD_BYTES, UPLOAD_BYTES } from "../policy.ts";
import type { ServerLimits } from "./server-limits.ts";

/** The share of the process's memory for uploads. The largest upload needs twice its size in addition, when it is joined. */
const UPLOADS_SHARE = 1 / 8;
/** The share of the process's memory that the calls of concurrent handlers can hold without taking room from uploads. */
const CONCURRENT_CALLS_SHARE = 1 / 4;

/**
 * Decides when the server reads more of a large call (ADR 64). Until then, TCP holds back the call's data.
 *
 * A call in fragments does not announce its size, so calls reserve their room in steps, and can fill it before any of
 * them is complete. The largest upload therefore needs no room. It waits only while complete calls fill the room, because
 * those end without it. The others may use more of the room the older they are, so that they can outgrow a slow one.
 */
export class UploadRoom {
  private readonly limitBytes: number;
  private readonly concurrentCallsBytes: number;
  private readonly completeBytes: () => number;
  private readonly onFreed: (bytes: number) => void;
  /** The uploads that have asked for room, oldest first. */
  private readonly uploads = new Set<SteppedUpload>();
  private waitingCount = 0;
  private hasReceived = false;

  /**
   * @param completeBytes  returns the size of the calls that have been received and not finished
   * @param onFreed  called with the size of an upload whose parts are no longer needed
   */
  constructor(
    limits: ServerLimits,
    isConcurrent: boolean,
    completeBytes: () => number,
    onFreed: (bytes: number) => void,
  ) {
    const { unfinishedLimitBytes, recordLimitBytes } = limits;
    const processBytes = memoryLimit.latest.bytes;
    // Leave room for the largest upload. Half of the rest is for the beginnings of the calls that wait.
    const largestBytes = Math.min(recordLimitBytes, unfinishedLimitBytes / 2);
    const restBytes = Number.isFinite(largestBytes) ? unfinishedLimitBytes - largestBytes : largestBytes;
    this.limitBytes = Math.min(restBytes / 2, UPLOADS_SHARE * processBytes);
    this.concurrentCallsBytes = isConcurrent ? CONCURRENT_CALLS_SHARE * processBytes : 0;
    this.completeBytes = completeBytes;
    this.onFreed = onFreed;
  }

  /** Whether an upload waits for room. */
  get isWanted(): boolean {
    return this.waitingCount > 0;
  }

  /** Returns whether an upload has received data since the last call of this method. */
  takeProgress(): boolean {
    const { hasReceived } = this;
    this.hasReceived = false;
    return hasReceived;
  }

  /** @param onRoom  called when the upload may continue; it must not read at once */
  begin(expectedBytes: number, onRoom: () => void): Upload {
    return new SteppedUpload(this, expectedBytes, onRoom);
  }

  noteProgress(): void {
    this.hasReceived = true;
  }

  /** Reserves the room that an upload wants, now or when it is free. */
  ask(upload: SteppedUpload): void {
    this.uploads.add(upload);
    this.waitingCount += 1;
    this.grant();
  }

  leave(upload: SteppedUpload): void {
    if (!this.uploads.delete(upload)) return;
    if (upload.isWaiting) this.waitingCount -= 1;
    this.onFreed(upload.reservedBytes);
    this.grant();
  }

  /** Gives the free room to the uploads that wait. Call it when a large call has ended. */
  grant(): void {
    if (!this.isWanted) return;
    const all = [...this.uploads];
    const largest = all.reduce((most, upload) => (upload.reservedBytes > most.reservedBytes ? upload : most));
    const others = all.filter((upload) => upload !== largest);
    let usedBytes = Math.max(0, this.completeBytes() - this.concurrentCallsBytes);
    if (largest.isWaiting && usedBytes <= this.limitBytes) this.reserve(largest);
    for (const { reservedBytes } of others) usedBytes += reservedBytes;
    for (const [index, upload] of others.entries()) {
      const growthBytes = upload.wantedBytes - upload.reservedBytes;
      // The first may fill the room, and the youngest little more than half of it.
      const share = 1 / 2 + 1 / 2 / (index + 1);
      if (!upload.isWaiting || usedBytes + growthBytes > share * this.limitBytes) continue;
      usedBytes += growthBytes;
      this.reserve(upload);
    }
  }

  private reserve(upload: SteppedUpload): void {
    this.waitingCount -= 1;
    upload.reservedBytes = upload.wantedBytes;
    upload.onRoom();
  }
}

/** An upload that asks for more room whenever it has filled its reservation. A silent peer therefore never waits. */
class SteppedUpload implements Upload {
  reservedBytes = 0;
  wantedBytes = 0;
  readonly onRoom: () => void;
  private readonly room: UploadRoom;
  private readonly expectedBytes: number;
  private receivedBytes = 0;

  constructor(room: UploadRoom, expectedBytes: number, onRoom: () => void) {
    this.room = room;
    this.expectedBytes = expectedBytes;
    this.onRoom = onRoom;
  }

  get isWaiting(): boolean {
    return this.wantedBytes > this.reservedBytes;
  }

  mayContinue(receivedBytes: number): boolean {
    if (receivedBytes > this.receivedBytes) this.room.noteProgress();
    this.receivedBytes = receivedBytes;
    if (!this.isWaiting && receivedBytes >= Math.max(this.reservedBytes, UPLOAD_BYTES)) {
      const stepBytes = Math.max(2 * receivedBytes, FRAGMENTED_UPLOAD_BYTES);
      const isAsExpected = receivedBytes < this.expectedBytes;
      this.wantedBytes = isAsExpected ? Math.min(stepBytes, this.expectedBytes) : stepBytes;
      this.room.ask(this);
    }
    return !this.isWaiting;
  }

  end(): void {
    this.room.leave(this);
  }
}
