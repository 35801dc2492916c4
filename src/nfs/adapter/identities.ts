import { constants } from "node:fs";
import { type FileType, fileError } from "../file-system.ts";
import {
  BIGINT,
  ifGone,
  nativeOf,
  type PromisesFile,
  type PromisesFs,
  type PromisesStats,
} from "./promises-fs.ts";
import { nsOf, typeOf } from "./stats.ts";

/** The facts that distinguish a file from all others, including later files that reuse its inode number. */
export interface Identity {
  readonly id: bigint;
  readonly type: FileType;
  /** The file's stamp (its birth time, or else its change time) when it was first seen. See {@link stampOf}. */
  readonly firstStampNs: bigint;
  /** The file's most recently observed stamp (its birth time, or else its change time). */
  stampNs: bigint;
  /** The number of the server's own operations in progress that can change the file's birth time or change time. */
  pins: number;
}

export interface IdentifiedFile {
  readonly inode: Identity;
  readonly path: string;
  readonly hasFixedStamp: boolean;
}

/** Linux's flag to open a file of any type without accessing it. Node.js has no constant for it. */
export const O_PATH = 0o10_000_000;

/** Returns the birth time, or the change time if the file system does not record birth times. */
export function stampOf(stats: PromisesStats): bigint {
  return nsOf(stats, "birth") || nsOf(stats, "c");
}

/**
 * Decides whether a file is one that the server has seen before.
 *
 * Normally, the inode number and the stamp must both match. However, a stamp can change: a change time does so with
 * every change, and overlayfs assigns a new birth time when it copies a file up from a lower layer.
 *
 * The inode number alone is not enough: file systems reuse it, so an old handle could overwrite an unrelated file.
 */
export class Identities {
  /** False until a birth time differs from the change time, which Node.js substitutes if statx(2) is unavailable. */
  hasBirthTimes: boolean = false;
  private readonly fs: PromisesFs;
  private readonly device: bigint;
  private readonly isOverlay: boolean;

  constructor(fs: PromisesFs, device: bigint, isOverlay: boolean) {
    this.fs = fs;
    this.device = device;
    this.isOverlay = isOverlay;
  }

  /** Combines the inode and device numbers, because file systems mounted below the root can repeat inode numbers. */
  idOf({ dev, ino }: PromisesStats): bigint {
    if (dev === this.device && typeof ino === "bigint" && ino >= 0n) return ino;
    return BigInt.asUintN(64, BigInt(ino) ^ ((BigInt(dev) ^ this.device) << 40n));
  }

  hasFixedStamp(stats: PromisesStats): boolean {
    return this.hasBirthTime(stats) && !this.mayBeOverlay(stats);
  }

  /**
   * Checks whether `stats` describe the known file, and if so records its current stamp.
   * @param hasSameName  whether the file was found where the known file was last seen
   */
  confirm(known: Identity, stats: PromisesStats, hasSameName: boolean): boolean {
    if (known.id !== this.idOf(stats) || known.type !== typeOf(stats)) return false;
    const stampNs = stampOf(stats);
    // Accept an earlier timestamp of this file too, because a concurrent call may already have recorded a later one.
    if (stampNs === known.stampNs || (stampNs >= known.firstStampNs && stampNs < known.stampNs)) return true;
    if (this.hasFixedStamp(stats)) return false;
    if (known.pins === 0 && !this.isChangedDirectory(stats, hasSameName)) return false;
    known.stampNs = stampNs;
    return true;
  }

  /**
   * Runs an operation that can change the stamp of a file, and records the new stamp. The file is held open in the
   * meantime, so that no other file can get its inode number.
   * @param newPath  the path of the file after the operation
   */
  pinned<Result>(
    file: IdentifiedFile,
    operation: () => Promise<Result>,
    newPath: string = file.path,
  ): Promise<Result> {
    return file.hasFixedStamp ? operation() : this.whileOpen(file, operation, newPath);
  }

  private async whileOpen<Result>(
    file: IdentifiedFile,
    operation: () => Promise<Result>,
    newPath: string,
  ): Promise<Result> {
    const { inode } = file;
    const pin = await this.open(file.path);
    await using opened = new AsyncDisposableStack();
    opened.defer(() => pin?.close());
    const statAt = (path: string): Promise<PromisesStats | undefined> =>
      (pin?.stat(BIGINT) ?? this.fs.lstat(nativeOf(path), BIGINT)).catch(ifGone);
    const before = await statAt(file.path);
    if (before === undefined || !this.confirm(inode, before, true)) throw fileError("ESTALE");
    inode.pins += 1;
    try {
      return await operation();
    } finally {
      const after = await statAt(newPath).catch(() => undefined);
      if (after !== undefined) this.confirm(inode, after, true);
      inode.pins -= 1;
    }
  }

  /** Opens a file with O_PATH to reserve its inode number. Returns undefined if that fails or is not supported. */
  private async open(path: string): Promise<PromisesFile | undefined> {
    if (process.platform !== "linux") return undefined;
    return this.fs.open(nativeOf(path), O_PATH | constants.O_NOFOLLOW).catch(() => undefined);
  }

  private isChangedDirectory(stats: PromisesStats, hasSameName: boolean): boolean {
    if (typeOf(stats) !== "directory") return false;
    // Without birth times, identify a directory by its name. Its change time is no use for that: its handle would
    // become stale whenever another process created a file in it.
    if (!this.hasBirthTime(stats)) return hasSameName;
    // Accept a new birth time if overlayfs has copied the directory to its upper layer, as a link count of 1 shows. The
    // directory keeps the lower layer's inode number, which cannot be reused.
    return Number(stats.nlink) === 1;
  }

  private hasBirthTime(stats: PromisesStats): boolean {
    this.hasBirthTimes ||= stampOf(stats) !== nsOf(stats, "c");
    return this.hasBirthTimes && nsOf(stats, "birth") !== 0n;
  }

  mayBeOverlay({ dev }: PromisesStats): boolean {
    return this.isOverlay || BigInt(dev) !== this.device;
  }
}
