import * as fs from "node:fs";
import { dirname, join, resolve } from "node:path";
import { syncDirectory, syncOpenDirectory } from "../../../base/os/sync.ts";
import type { Disk, DiskFile, DiskSpace } from "../../platform/ports.ts";

/**
 * How long a check of the directory lock stays valid for writes. Another process can always take over between a check
 * and a write, so a fresher check would be no safer. Safety depends on the check after each sync.
 */
const HELD_MS = 1;

/**
 * Whether a write with O_DSYNC is as durable as fdatasync. On macOS, it leaves the data in the drive's cache, which only
 * the F_FULLFSYNC of Node's fdatasync flushes.
 */
const HAS_DURABLE_WRITES = process.platform === "linux";

/** What makes a file's writes durable: a later call of `sync`, the flag O_DSYNC, or an fdatasync within each `write`. */
type Durability = "onRequest" | "byFlag" | "bySync";

/** Throws if this process has lost the directory lock. It may rely on a check made in the last `withinMs`. */
export type RequireHeld = (withinMs?: number) => void;

/** The unit of `st_blocks` in stat(2), regardless of the file system's block size. */
const STAT_BLOCK_BYTES = 512;

/**
 * The mode of the data directory, which only the server's user may read. By default, LMDB's files are readable by all.
 */
const OWNER_ONLY = 0o700;

/** A directory of the file system. */
export class RealDisk implements Disk {
  readonly path: string;
  private readonly directory: fs.promises.FileHandle;
  private readonly requireHeld: RequireHeld;

  /**
   * Opens the directory `path`, and creates it and its parents if necessary.
   * @param requireHeld throws if this process has lost the directory lock. It is called before each change, and before
   *   a file's data is reported as durable.
   */
  static async open(path: string, requireHeld: RequireHeld = () => {}): Promise<RealDisk> {
    const absolute = resolve(path);
    const made = fs.mkdirSync(absolute, { recursive: true, mode: OWNER_ONLY });
    if (made !== undefined) await syncParents(absolute, made);
    return new RealDisk(absolute, await fs.promises.open(absolute, "r"), requireHeld);
  }

  private constructor(path: string, directory: fs.promises.FileHandle, requireHeld: RequireHeld) {
    this.path = path;
    this.directory = directory;
    this.requireHeld = requireHeld;
  }

  list(): Promise<string[]> {
    return fs.promises.readdir(this.path);
  }

  open(name: string): Promise<DiskFile> {
    return this.openFile(name, "r+", "onRequest");
  }

  openDurable(name: string): Promise<DiskFile> {
    return HAS_DURABLE_WRITES
      ? this.openFile(name, fs.constants.O_RDWR | fs.constants.O_DSYNC, "byFlag")
      : this.openFile(name, "r+", "bySync");
  }

  async create(name: string): Promise<DiskFile> {
    this.requireHeld();
    return this.openFile(name, "wx+", "onRequest");
  }

  async rename(from: string, to: string): Promise<void> {
    this.requireHeld();
    return fs.promises.rename(join(this.path, from), join(this.path, to));
  }

  async remove(name: string): Promise<void> {
    this.requireHeld();
    return fs.promises.unlink(join(this.path, name));
  }

  syncDirectory(): Promise<void> {
    return syncOpenDirectory(this.directory);
  }

  /** Returns the disk space that the file `name` occupies, and the free space of the file system. */
  async usage(name: string): Promise<{ readonly takenBytes: number; readonly freeBytes: number }> {
    const path = join(this.path, name);
    const [{ blocks }, { bavail, bsize }] = await Promise.all([
      fs.promises.stat(path),
      fs.promises.statfs(this.path),
    ]);
    return { takenBytes: blocks * STAT_BLOCK_BYTES, freeBytes: bavail * bsize };
  }

  /** Returns the size and free space of the file system, or undefined if it does not report them. */
  async space(): Promise<DiskSpace | undefined> {
    const stats = await fs.promises.statfs(this.path).catch(() => undefined);
    if (stats === undefined || stats.blocks === 0) return undefined;
    return { totalBytes: stats.blocks * stats.bsize, freeBytes: stats.bavail * stats.bsize };
  }

  /** Closes the directory's handle. Files that were opened stay open. */
  close(): Promise<void> {
    return this.directory.close();
  }

  private async openFile(name: string, flags: fs.OpenMode, durability: Durability): Promise<DiskFile> {
    const fd = await settle<number>((done) => fs.open(join(this.path, name), flags, 0o600, done));
    return new RealFile(fd, durability, this.requireHeld);
  }
}

class RealFile implements DiskFile {
  private readonly fd: number;
  private readonly durability: Durability;
  private readonly requireHeld: RequireHeld;

  constructor(fd: number, durability: Durability, requireHeld: RequireHeld) {
    this.fd = fd;
    this.durability = durability;
    this.requireHeld = requireHeld;
  }

  async size(): Promise<number> {
    const stats = await settle<fs.Stats>((done) => fs.fstat(this.fd, done));
    return stats.size;
  }

  async read(position: number, lengthBytes: number, buffer?: Uint8Array): Promise<Uint8Array> {
    const bytes = buffer ?? Buffer.allocUnsafeSlow(lengthBytes);
    let filled = 0;
    while (filled < lengthBytes) {
      const count = await settle<number>((done) =>
        fs.read(this.fd, bytes, filled, lengthBytes - filled, position + filled, done),
      );
      if (count === 0) break;
      filled += count;
    }
    return bytes.subarray(0, filled);
  }

  async write(position: number, bytes: Uint8Array): Promise<void> {
    let written = 0;
    while (written < bytes.length) {
      this.requireHeld(HELD_MS);
      const from = written;
      const left = bytes.length - written;
      written += await settle<number>((done) => fs.write(this.fd, bytes, from, left, position + from, done));
    }
    if (this.durability === "byFlag") this.requireHeld();
    else if (this.durability === "bySync") await this.sync();
  }

  truncate(sizeBytes: number): Promise<void> {
    return settle<void>((done) => fs.ftruncate(this.fd, sizeBytes, done));
  }

  async sync(): Promise<void> {
    await settle<void>((done) => fs.fdatasync(this.fd, done));
    this.requireHeld();
  }

  close(): Promise<void> {
    return settle<void>((done) => fs.close(this.fd, done));
  }
}

/** The outcome of a callback API as a promise. */
function settle<T>(start: (done: (error: Error | null, result?: T) => void) => void): Promise<T> {
  return new Promise((resolveWith, rejectWith) => {
    start((error, result) => {
      if (error === null || error === undefined) resolveWith(result as T);
      else rejectWith(error);
    });
  });
}

/** Makes the new directories from `made` down to `path` durable, by syncing the parent of each. */
async function syncParents(path: string, made: string): Promise<void> {
  for (let at = path; at.length >= made.length; at = dirname(at)) await syncDirectory(dirname(at));
}

/** Whether the path or one of its parents is a symbolic link without a target, as to a disk that is not mounted. */
export function hasDanglingLink(path: string): boolean {
  if (fs.lstatSync(path, { throwIfNoEntry: false }) !== undefined) return !fs.existsSync(path);
  return dirname(path) !== path && hasDanglingLink(dirname(path));
}
