import { type Shortage, shortageOf } from "../../../base/shortage.ts";
import type { Disk, DiskFile } from "../../platform/ports.ts";
import { END_OF_REUSED_FILE } from "./damaged-frame.ts";
import type { DiscardedSegments } from "./discarded-segments.ts";
import { couldMisleadRecovery } from "./frame-search.ts";
import type { SegmentList } from "./segment-list.ts";

/** The file name of the next segment until it is used. */
export const SPARE_NAME = "next.tmp";

/**
 * The zeros with which segments are preallocated. The buffer is small, because Linux caches a file in units as large as
 * the writes that made it, and each later flush walks a whole unit.
 */
const ZEROS = new Uint8Array(1 << 17);
const PIECE_BYTES = 1 << 20;
/** The most calls of `retry` that are skipped between two attempts. A server makes ten calls per second. */
const SKIPPED_RETRIES_MAX = 300;

/** Overwrites `from` to `to` with zeros; not durable before a `sync`. */
export async function writeZeros(file: DiskFile, from: number, to: number): Promise<void> {
  for (let at = from; at < to; at += ZEROS.length) {
    await file.write(at, ZEROS.subarray(0, Math.min(ZEROS.length, to - at)));
  }
}

/** Returns the disk's free space, or undefined if it is unknown. */
export type FreeBytes = () => Promise<number | undefined>;

export interface SpareFile {
  /** It is from `Disk.openDurable`. */
  readonly file: DiskFile;
  /** Whether the file holds an earlier segment instead of zeros. */
  readonly isReused: boolean;
}

/** What the spare needs to reuse the files of discarded segments. */
export interface Reuse {
  readonly discarded: DiscardedSegments;
  readonly segments: Pick<SegmentList, "current">;
}

export interface SpareSegmentEvents {
  /**
   * Called when the preallocated next segment becomes ready or cannot be created, and when a write stalls or resumes.
   */
  changed(): void;
  /** Called when preparing the spare fails for a reason other than a lack of space or file descriptors. */
  failed(error: unknown): void;
}

/**
 * The file that becomes the next segment, made ready before it is needed: all its blocks are written, so that
 * using it later neither runs out of space nor changes any metadata that a durable write would have to flush. It is the
 * file of a discarded segment if there is one, and otherwise a new file of zeros. An old file is filled with zeros too
 * if recovery could take its values for frames.
 *
 * States: none → preparing → ready → (taken) none; preparing → full when the disk is, back by `prepare`;
 * any → closed.
 *
 * A file system that takes new blocks for each write (ZFS, or any with compression) runs out of space all the
 * same. Then the write waits here, and is tried again with each `prepare`.
 */
export class SpareSegment {
  private readonly disk: Disk;
  readonly capacityBytes: number;
  private readonly freeBytes: FreeBytes | undefined;
  private readonly events: SpareSegmentEvents;
  private readonly reuse: Reuse | undefined;
  /** The disk space that the spare holds, also while it is being prepared. */
  allocatedBytes = 0;
  private prepared: SpareFile | undefined;
  private preparing: Promise<void> | undefined;
  private lack: Shortage | null = null;
  /** The number of attempts during this shortage that wrote part of the file before they failed. */
  private wastedAttempts = 0;
  private retriesToSkip = 0;
  /** Whether a failed attempt's file still exists. A full copy-on-write file system can refuse to delete it. */
  private hasLeftover = false;
  private blocked = false;
  private closed = false;
  private waiter: (() => void) | undefined;
  private tryAgain: (() => void) | undefined;

  constructor(
    disk: Disk,
    capacityBytes: number,
    freeBytes: FreeBytes | undefined,
    events: SpareSegmentEvents,
    reuse?: Reuse,
  ) {
    this.disk = disk;
    this.capacityBytes = capacityBytes;
    this.freeBytes = freeBytes;
    this.events = events;
    this.reuse = reuse;
  }

  /** The resource whose lack blocks the next segment or a write, or null if nothing is blocked. */
  get shortage(): Shortage | null {
    return this.blocked ? "space" : this.lack;
  }

  /** Resolves when the current attempt to prepare a spare has ended; undefined if there is no attempt. */
  get preparation(): Promise<void> | undefined {
    return this.preparing;
  }

  /** A write is waiting for space although its blocks were preallocated. */
  get isBlocked(): boolean {
    return this.blocked;
  }

  /**
   * Writes, and if the disk is full, retries when there may be space. The failure may have come from the flush, after
   * which the kernel can drop the data. A retry is safe all the same, because it writes all of its bytes again.
   * @throws the disk's error, also when the spare was closed meanwhile
   */
  async writeWhenPossible(write: () => Promise<void>): Promise<void> {
    for (;;) {
      try {
        await write();
        break;
      } catch (error) {
        if (this.closed || shortageOf(error) !== "space") throw error;
      }
      this.setBlocked(true);
      await new Promise<void>((resolve) => {
        this.tryAgain = resolve;
        if (this.closed) resolve();
      });
    }
    this.setBlocked(false);
  }

  /** Starts preparing a spare in the background, unless one is ready or being prepared. */
  prepare(): void {
    this.tryAgain?.();
    // Create no spare file while a write waits for space. That write may go to a new segment that still has the spare's
    // file name.
    if (this.blocked) return;
    if (this.prepared !== undefined || this.preparing !== undefined || this.closed) return;
    this.preparing = this.make().then(
      (prepared) => this.done(prepared),
      (error: unknown) => this.failed(error),
    );
  }

  /** Like `prepare`, but backs off after attempts that wrote in vain. The free space does not reveal a user's quota. */
  retry(): void {
    if (this.retriesToSkip > 0 && !this.blocked) this.retriesToSkip -= 1;
    else this.prepare();
  }

  /** Resolves with true once the spare file is ready, or with false if the spare was closed. */
  async ready(): Promise<boolean> {
    while (this.prepared === undefined && !this.closed) {
      await new Promise<void>((resolve) => {
        this.waiter = resolve;
      });
    }
    return !this.closed;
  }

  /** The prepared file, which must be ready. The caller renames it. */
  take(): SpareFile {
    const prepared = this.prepared!;
    this.allocatedBytes = 0;
    this.prepared = undefined;
    return prepared;
  }

  async close(): Promise<void> {
    this.closed = true;
    this.wake();
    this.tryAgain?.();
    await this.preparing;
    // Take the file before closing it: during shutdown, a full disk may close the spare concurrently.
    const { prepared } = this;
    this.prepared = undefined;
    await prepared?.file.close();
  }

  private async make(): Promise<SpareFile> {
    await this.removeLeftover();
    const oldFile = await this.reuse?.discarded.reuseAs(SPARE_NAME, this.capacityBytes);
    const file = oldFile ?? (await this.create());
    try {
      // Open the file for durable writes only afterwards, or each small write of zeros would wait for the disk.
      const isReused = await this.fill(file, oldFile !== undefined).finally(() => file.close());
      return { file: await this.disk.openDurable(SPARE_NAME), isReused };
    } catch (error) {
      if (this.allocatedBytes > 0) this.backOff();
      this.allocatedBytes = 0;
      this.hasLeftover = shortageOf(error) !== undefined;
      await this.removeLeftover();
      throw error;
    }
  }

  /** Makes a file fit for use as a segment. Returns whether it keeps its old content. */
  private async fill(file: DiskFile, isOld: boolean): Promise<boolean> {
    if (isOld) {
      this.allocatedBytes = this.capacityBytes;
      const { header } = this.reuse!.segments.current;
      await file.write(this.capacityBytes - END_OF_REUSED_FILE.length, END_OF_REUSED_FILE);
      await file.sync();
      if (!(await couldMisleadRecovery(file, this.capacityBytes, header))) return true;
    }
    await this.fillWithZeros(file);
    return false;
  }

  private async create(): Promise<DiskFile> {
    if (this.lack === "space") await this.requireFreeSpace();
    return this.disk.create(SPARE_NAME);
  }

  private async fillWithZeros(file: DiskFile): Promise<void> {
    for (let at = 0; at < this.capacityBytes && !this.closed; at += PIECE_BYTES) {
      const end = Math.min(at + PIECE_BYTES, this.capacityBytes);
      await writeZeros(file, at, end);
      this.allocatedBytes = Math.max(this.allocatedBytes, end);
      // Sync each piece, so that a write of the log never waits behind more than one piece.
      await file.sync();
    }
  }

  private async removeLeftover(): Promise<void> {
    if (!this.hasLeftover) return;
    await this.disk.remove(SPARE_NAME);
    this.hasLeftover = false;
  }

  /** Throws if the file cannot fit. Writing it anyway would keep taking the last space from other programs. */
  private async requireFreeSpace(): Promise<void> {
    const freeBytes = await this.freeBytes?.();
    if (freeBytes === undefined || freeBytes >= this.capacityBytes) return;
    const message = `a log segment needs ${this.capacityBytes} bytes, but only ${freeBytes} are free`;
    throw Object.assign(new Error(message), { code: "ENOSPC" });
  }

  private backOff(): void {
    this.retriesToSkip = Math.min(2 ** this.wastedAttempts - 1, SKIPPED_RETRIES_MAX);
    this.wastedAttempts += 1;
  }

  private done(prepared: SpareFile): void {
    this.preparing = undefined;
    this.prepared = prepared;
    this.lack = null;
    this.wastedAttempts = 0;
    this.retriesToSkip = 0;
    this.wake();
    this.events.changed();
  }

  private failed(error: unknown): void {
    this.preparing = undefined;
    const lack = shortageOf(error);
    if (lack !== undefined) {
      this.lack = lack;
      this.events.changed();
    } else {
      this.events.failed(error);
    }
  }

  private setBlocked(blocked: boolean): void {
    if (blocked === this.blocked) return;
    this.blocked = blocked;
    this.events.changed();
  }

  private wake(): void {
    this.waiter?.();
    this.waiter = undefined;
  }
}
