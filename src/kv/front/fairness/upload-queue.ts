import type { WaitClock } from "../../../base/wait-queue.ts";
import { WaitQueue } from "../../../base/wait-queue.ts";
import type { Upload } from "../../../oncrpc/connection-budget.ts";
import { SLOWEST_BYTES_PER_MS } from "../../platform/liveness/policy.ts";
import { baseCost } from "../../protocol/call-costs.ts";
import type { WaitObserver } from "../../protocol/write-waits.ts";
import {
  FAST_UPLOAD_BYTES,
  MODEST_UPLOAD_BYTES,
  MODEST_UPLOADS_ROOM_BYTES,
  UPLOAD_CHECK_MS,
  UPLOAD_STALLED_CHECKS,
} from "../policy.ts";

/** An upload counts as stalled if it receives less than this in `UPLOAD_STALLED_CHECKS` checks. */
const LEAST_PROGRESS_BYTES = SLOWEST_BYTES_PER_MS * UPLOAD_CHECK_MS * UPLOAD_STALLED_CHECKS;

export interface UploadLimits {
  /** The total size of the requests that are being received. */
  receivingBytes(): number;
  /** The total cost of the large requests that have been received and not answered. */
  workingBytes(): number;
}

/**
 * Decides when a large request is read. Until then, TCP holds back its data, so the request costs little memory
 * and is never refused after its upload. Requests start in the order of their arrival, with two exceptions that keep
 * slow clients from blocking others. A modest request has some room of its own. And the room of a stalled upload goes to
 * the newest request, because those that came with the stalled one may well stall too.
 *
 * | state | what it holds | transitions |
 * |---|---|---|
 * | waiting | its first bytes | there is room → fast |
 * | fast | its size, within both limits, because it will be complete soon | little progress between two checks → slow |
 * | slow | its size, within the limit for receiving | less progress than on the slowest link → stalled |
 * | stalled | what it has received, which its owner may discard | more data → waiting |
 */
export class UploadQueue {
  private readonly limits: UploadLimits;
  private readonly onWait: WaitObserver | undefined;
  private readonly waiting: WaitQueue<QueuedUpload, QueuedUpload>;
  /** The uploads that are fast or slow. */
  private readonly running = new Set<QueuedUpload>();
  private runningBytes = 0;
  private fastBytes = 0;
  private workingBytes = 0;
  private checksSinceStart = 0;

  constructor(clock: WaitClock, limits: UploadLimits, onWait?: WaitObserver) {
    this.onWait = onWait;
    this.limits = limits;
    this.waiting = new WaitQueue(clock, {
      hasRoom: (upload) => this.hasRoomFor(upload),
      start: (upload) => {
        this.start(upload);
        upload.onRoom();
      },
      keepsOrder: () => true,
      checkMs: UPLOAD_CHECK_MS,
      check: () => this.check(),
      needsChecks: () => this.running.size > 0,
    });
  }

  /** The number of uploads that wait for room. */
  get waitingCount(): number {
    return this.waiting.ownerCount;
  }

  /**
   * Registers a request of which only the beginning has been read.
   * @param onRoom  called when an upload that had to wait may continue; it must not throw
   */
  begin(bytes: number, onRoom: () => void): Upload {
    return new QueuedUpload(this, bytes, onRoom);
  }

  /** Counts the cost of a received request, until the returned function is called. */
  work(bytes: number): () => void {
    this.workingBytes += bytes;
    return () => {
      this.workingBytes -= bytes;
      this.waiting.startWaiting();
    };
  }

  /** Starts an upload, or queues it. */
  enter(upload: QueuedUpload): void {
    if ((this.waiting.isEmpty || isModest(upload)) && this.hasRoomFor(upload)) this.start(upload);
    else this.waiting.add(upload, upload);
    this.waiting.scheduleCheck();
  }

  /** Frees an upload's room, or its place in the queue. */
  leave(upload: QueuedUpload): void {
    this.waiting.delete(upload);
    if (!this.running.delete(upload)) return;
    this.runningBytes -= upload.bytes;
    if (upload.isFast) this.fastBytes -= upload.bytes;
    this.waiting.startWaiting();
  }

  private hasRoomFor(upload: QueuedUpload): boolean {
    const { limits, runningBytes } = this;
    const receivingBytes = limits.receivingBytes() + (isModest(upload) ? MODEST_UPLOADS_ROOM_BYTES : 0);
    if (runningBytes > 0 && runningBytes + upload.bytes > receivingBytes) return false;
    // Requests that stay unanswered, because their clients do not read, must not stop all other uploads.
    const isOverdue = !this.waiting.isEmpty && this.checksSinceStart >= UPLOAD_STALLED_CHECKS;
    return isOverdue || this.workingBytes + baseCost(this.fastBytes) < limits.workingBytes();
  }

  private start(upload: QueuedUpload): void {
    this.running.add(upload);
    this.runningBytes += upload.bytes;
    this.fastBytes += upload.bytes;
    this.checksSinceStart = 0;
    upload.started();
  }

  /** Time is counted in checks, so that a pause of this process is not blamed on a client. */
  private check(): void {
    this.checksSinceStart += 1;
    this.fastBytes = 0;
    const runningCount = this.running.size;
    for (const upload of this.running) {
      upload.check();
      if (upload.isFast) this.fastBytes += upload.bytes;
      if (upload.isRunning) continue;
      this.running.delete(upload);
      this.runningBytes -= upload.bytes;
    }
    if (this.running.size < runningCount) this.waiting.favourNewest();
    this.waiting.startWaiting();
    this.reportWait();
  }

  private reportWait(): void {
    let checks = 0;
    for (const upload of this.waiting.oldestItems()) checks = Math.max(checks, ++upload.waitedChecks);
    if (checks > 0) this.onWait?.("uploads", checks * UPLOAD_CHECK_MS);
  }
}

function isModest({ bytes }: QueuedUpload): boolean {
  return bytes <= MODEST_UPLOAD_BYTES;
}

class QueuedUpload implements Upload {
  readonly bytes: number;
  readonly onRoom: () => void;
  readonly isCounted = false;
  isFast = false;
  waitedChecks = 0;
  private readonly queue: UploadQueue;
  private state: "waiting" | "running" | "stalled" | "ended" = "stalled";
  private receivedBytes = -1;
  /** The number of checks since the upload was last started. */
  private checks = 0;
  /** What had arrived at the last check, and at the last check for a stall. */
  private checkedBytes = 0;
  private stallCheckedBytes = 0;

  constructor(queue: UploadQueue, bytes: number, onRoom: () => void) {
    this.queue = queue;
    this.bytes = bytes;
    this.onRoom = onRoom;
  }

  get isRunning(): boolean {
    return this.state === "running";
  }

  get reservedBytes(): number {
    return this.isRunning ? this.bytes : 0;
  }

  mayContinue(receivedBytes: number): boolean {
    const hasNewData = receivedBytes > this.receivedBytes;
    this.receivedBytes = receivedBytes;
    if (this.state === "stalled" && hasNewData) {
      this.state = "waiting";
      this.queue.enter(this);
    }
    return this.state !== "waiting";
  }

  end(): void {
    this.state = "ended";
    this.queue.leave(this);
  }

  started(): void {
    this.state = "running";
    this.isFast = true;
    this.checks = 0;
    this.waitedChecks = 0;
    this.stallCheckedBytes = this.receivedBytes;
  }

  /** Judges the progress. The first check can come at once after the start, so it judges nothing. */
  check(): void {
    const { receivedBytes } = this;
    this.checks += 1;
    if (this.checks > 1 && receivedBytes - this.checkedBytes < FAST_UPLOAD_BYTES) this.isFast = false;
    this.checkedBytes = receivedBytes;
    if (this.checks % UPLOAD_STALLED_CHECKS !== 0) return;
    if (receivedBytes - this.stallCheckedBytes < LEAST_PROGRESS_BYTES) this.state = "stalled";
    this.stallCheckedBytes = receivedBytes;
  }
}
