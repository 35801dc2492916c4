import { LogLimiter } from "../../base/log-limiter.ts";
import { WaitQueue } from "../../base/wait-queue.ts";
import {
  FINISHING_UPLOADS,
  MEMORY_CHECK_MS,
  MODEST_MESSAGE_BYTES,
  RESERVE_BYTES_MAX,
  RESERVE_PARTS,
  RESERVE_SHARE,
  UPLOAD_BYTES,
  WAIT_WARNING_MS,
  WARNING_INTERVAL_MS,
} from "../policy.ts";
import { FreeMemory } from "./free-memory.ts";
import type { SharedMemory } from "./rpc-connection.ts";
import { SERVER_CLOCK } from "./server-clock.ts";

/** A large call that is being received. */
export interface HeldUpload {
  /** The bytes that count towards the room. Only the room changes them. */
  heldBytes: number;
  readonly receivedBytes: number;
  /** Called when the call may continue. It must not read at once. */
  resume(): void;
}

export type MessageKind = "calls" | "replies";

const OPTIONS = { calls: "unfinishedLimitBytes", replies: "allUnsentLimitBytes" } as const;

/**
 * The toolkit's account of the memory that large calls and replies hold (ADR 64). Nothing waits below the options' limits
 * while the process has memory to spare. Beyond that, there are two ways forward:
 *
 * - A modest message uses a reserve, so that it does not wait for slow peers. It gets only a part of what is left there.
 * - A few calls may finish, because a call in fragments does not announce its size, and parts could fill all the room.
 */
export class MessageRoom {
  readonly waitingUploads: WaitQueue<HeldUpload, HeldUpload>;
  private readonly memory: Pick<SharedMemory, "unfinished" | "inFlight" | "unread">;
  private readonly process: Pick<FreeMemory, "limitBytes" | "marginBytes" | "spareBytes">;
  private readonly isSerial: boolean;
  private readonly warnings = new LogLimiter(WARNING_INTERVAL_MS);
  private uploadBytes = 0;
  /** The uploads that may finish beyond the limit, each with its size at that point. */
  private readonly finishing = new Map<HeldUpload, number>();
  /** The next reads of the uploads that have just been resumed. */
  private resumedBytes = 0;
  private hasReceived = false;

  /** @param isSerial  whether complete calls queue for one handler at a time */
  constructor(
    memory: MessageRoom["memory"],
    isSerial: boolean,
    process: MessageRoom["process"] = new FreeMemory(),
  ) {
    this.memory = memory;
    this.isSerial = isSerial;
    this.process = process;
    this.waitingUploads = new WaitQueue(SERVER_CLOCK, {
      hasRoom: (upload) => this.mayGrow(upload, this.resumedBytes),
      start: (upload) => {
        this.resumedBytes += UPLOAD_BYTES;
        upload.resume();
      },
      onStarted: () => {
        this.resumedBytes = 0;
      },
      checkMs: MEMORY_CHECK_MS,
      check: () => this.waitingUploads.startWaiting(),
    });
  }

  /** Whether replies hold so little that no call needs to ask for room. */
  get hasRoomForAnyReply(): boolean {
    const { usedBytes, limitBytes, waiting } = this.memory.unread;
    return usedBytes < limitBytes && usedBytes < this.process.marginBytes && !waiting.isStartScheduled;
  }

  /** Whether the process is in danger, because replies that cannot wait have taken half of its memory. */
  get isOverflowing(): boolean {
    return this.memory.unread.usedBytes > this.process.limitBytes / 2 && this.spareBytes < this.reserveBytes;
  }

  /** Whether a call may start whose procedure has returned up to `replyBytes` before. */
  hasRoomForReply(replyBytes: number): boolean {
    const { usedBytes, limitBytes, largestBytes } = this.memory.unread;
    const { spareBytes } = this;
    // A reply is in memory twice: as the handler's result, and encoded.
    const isAmple = usedBytes < this.process.marginBytes || spareBytes > 2 * (this.reserveBytes + replyBytes);
    if (usedBytes < limitBytes && isAmple) return true;
    // The last reply below the limit may have exceeded it, which must not use up the reserve.
    const excessBytes = Math.max(0, usedBytes - largestBytes - limitBytes);
    return replyBytes <= modestBytes(RESERVE_SHARE * limitBytes - excessBytes, spareBytes);
  }

  /** Whether the server may read more of an upload. */
  mayGrow(upload: HeldUpload, expectedBytes: number = 0): boolean {
    const { limitBytes, usedBytes } = this.memory.unfinished;
    const heldBytes = usedBytes + this.uploadBytes + this.queuedBytes + expectedBytes - this.finishingBytes;
    const spareBytes = this.spareBytes - expectedBytes;
    // Each upload is copied into a buffer that only V8 can free, and may be echoed. V8 lets garbage of several reserves pile up.
    if (heldBytes < limitBytes && spareBytes > 4 * this.reserveBytes + 2 * this.uploadBytes) return true;
    const reserveLeftBytes = (1 + RESERVE_SHARE) * limitBytes - heldBytes;
    return upload.receivedBytes < modestBytes(reserveLeftBytes, spareBytes) || this.mayFinish(upload);
  }

  /** Counts what has arrived of an upload. */
  hold(upload: HeldUpload): void {
    this.hasReceived ||= upload.receivedBytes > upload.heldBytes;
    this.uploadBytes += upload.receivedBytes - upload.heldBytes;
    upload.heldBytes = upload.receivedBytes;
  }

  release(upload: HeldUpload): void {
    this.uploadBytes -= upload.heldBytes;
    upload.heldBytes = 0;
    this.finishing.delete(upload);
    this.waitingUploads.delete(upload);
    this.waitingUploads.scheduleStart();
  }

  /** Returns whether an upload has received data since the last call of this method. */
  takeProgress(): boolean {
    const { hasReceived } = this;
    this.hasReceived = false;
    return hasReceived;
  }

  /** Whether other connections wait for memory that messages of this kind hold, or incomplete calls exceed their limit. */
  isWanted(kind: MessageKind): boolean {
    const isWaiting = (one: MessageKind): boolean =>
      !(one === "calls" ? this.waitingUploads : this.memory.unread.waiting).isEmpty;
    const other = kind === "calls" ? "replies" : "calls";
    const isExceeded = kind === "calls" && this.uploadBytes > this.memory.unfinished.limitBytes;
    return isExceeded || isWaiting(kind) || (isWaiting(other) && !this.isAtLimit(other));
  }

  /** Reports a wait that has lasted too long, with the option that ends it. */
  warnIfLate(kind: MessageKind, sinceMs: number, nowMs: number): void {
    if (nowMs - sinceMs <= WAIT_WARNING_MS || !this.warnings.allows(nowMs, kind)) return;
    const { limitBytes, marginBytes, spareBytes } = this.process;
    const cause = this.isAtLimit(kind)
      ? `large ${kind} hold all the memory that they may use; raise limits.${OPTIONS[kind]}`
      : `the process has only ${mebibytes(spareBytes + marginBytes)} of its ${mebibytes(limitBytes)} MiB free; give it more memory`;
    process.emitWarning(`a call has waited for more than a second, because ${cause}`, {
      code: "SUNDIAL_MEMORY_WAIT",
    });
  }

  private isAtLimit(kind: MessageKind): boolean {
    const { unfinished, unread } = this.memory;
    if (kind === "replies") return unread.isAtLimit;
    return unfinished.usedBytes + this.uploadBytes + this.queuedBytes >= unfinished.limitBytes;
  }

  /**
   * The upload that has gone furthest beyond the limit needs only free memory. It waits while queued calls fill the room,
   * because those end without it.
   */
  private mayFinish(upload: HeldUpload): boolean {
    const { finishing, memory } = this;
    if (this.queuedBytes >= memory.unfinished.limitBytes) return false;
    if (!finishing.has(upload) && finishing.size < FINISHING_UPLOADS)
      finishing.set(upload, upload.receivedBytes);
    if (!finishing.has(upload)) return false;
    const beyond = ([one, fromBytes]: [HeldUpload, number]): number => one.receivedBytes - fromBytes;
    const furthest = [...finishing].reduce((most, next) => (beyond(next) > beyond(most) ? next : most));
    const { spareBytes } = this;
    // The C library often cannot reuse freed memory for a call's copy and its reply, so keep room for the call that must proceed.
    const ampleBytes = spareBytes - 2 * (this.reserveBytes + furthest[0].receivedBytes);
    if (furthest[0] === upload) {
      const { marginBytes } = this.process;
      // Replies end without this call, but running handlers may wait for it.
      if (memory.unread.usedBytes >= marginBytes) return ampleBytes > upload.receivedBytes;
      return spareBytes > upload.receivedBytes || memory.inFlight.usedBytes < marginBytes;
    }
    const copyBytes = [...finishing.keys()].reduce((sum, { receivedBytes }) => sum + receivedBytes, 0);
    const sharedBytes = Math.min(RESERVE_SHARE * memory.unfinished.limitBytes, this.reserveBytes);
    return this.finishingBytes - beyond(furthest) < sharedBytes && ampleBytes > copyBytes;
  }

  /** What the finishing uploads have received beyond the limit. */
  private get finishingBytes(): number {
    let bytes = 0;
    for (const [{ receivedBytes }, fromBytes] of this.finishing) bytes += receivedBytes - fromBytes;
    return bytes;
  }

  /** The calls of concurrent handlers are the program's own data, which only the measurement counts. */
  private get queuedBytes(): number {
    return this.isSerial ? this.memory.inFlight.usedBytes : 0;
  }

  /** The free memory that each of the two ways beyond the limit may need. */
  private get reserveBytes(): number {
    return Math.min(this.process.marginBytes, RESERVE_BYTES_MAX);
  }

  private get spareBytes(): number {
    const { memory, process } = this;
    const heldBytes = this.uploadBytes + memory.inFlight.usedBytes + memory.unread.usedBytes;
    return heldBytes < process.marginBytes ? Number.POSITIVE_INFINITY : process.spareBytes;
  }
}

/** Returns the size up to which a message may use what is left of the reserve. */
function modestBytes(reserveLeftBytes: number, spareBytes: number): number {
  return Math.min(MODEST_MESSAGE_BYTES, Math.min(reserveLeftBytes, spareBytes) / RESERVE_PARTS);
}

function mebibytes(bytes: number): number {
  return Math.round(bytes / 2 ** 20);
}
