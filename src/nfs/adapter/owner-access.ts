import { constants } from "node:fs";
import { errnoOf } from "../../base/system-error.ts";
import { SET_GID } from "../checks.ts";
import { ReadWriteLock } from "../read-write-lock.ts";
import { O_PATH } from "./identities.ts";
import { BIGINT, nativeOf, type Path, type PromisesFile, type PromisesFs, textOf } from "./promises-fs.ts";
import { typeOf } from "./stats.ts";

const { O_CREAT, O_WRONLY, S_IRUSR, S_IWUSR, S_IXUSR } = constants;

/**
 * Keeps handles usable whatever the modes of the server's own files are. A handle is like an open file, but the server
 * must reach it by its path for each call. If that fails, the server adds the owner's missing permissions, repeats the
 * operation, and restores the modes. No other operation runs in the meantime, so clients never see those modes.
 */
export class OwnerAccess {
  /** The file system, with every operation passed through `run`. */
  readonly fs: PromisesFs;
  private readonly plainFs: PromisesFs;
  private readonly top: string;
  private readonly isEnabled: boolean;
  private readonly lock = new ReadWriteLock();

  /** @param isEnabled  false if the server must not change modes, or never needs to */
  constructor(fs: PromisesFs, top: string, isEnabled: boolean) {
    this.plainFs = fs;
    this.top = top;
    this.isEnabled = isEnabled;
    this.fs = isEnabled ? this.wrap(fs) : fs;
  }

  private wrap(fs: PromisesFs): PromisesFs {
    return {
      realpath: (path) => this.run([path], () => fs.realpath(path)),
      lstat: (path, options) => this.run([path], () => fs.lstat(path, options)),
      readdir: (path, options) => this.run([path], () => fs.readdir(path, options), S_IRUSR),
      readlink: (path, options) => this.run([path], () => fs.readlink(path, options)),
      open: (path, flags, mode) => this.open(path, flags, mode),
      mkdir: (path, mode) => this.run([path], () => fs.mkdir(path, mode)),
      symlink: (target, path) => this.run([path], () => fs.symlink(target, path)),
      unlink: (path) => this.run([path], () => fs.unlink(path)),
      rmdir: (path) => this.run([path], () => fs.rmdir(path)),
      rename: (from, to) => this.run([from, to], () => fs.rename(from, to)),
      chmod: (path, mode) => this.run([path], () => fs.chmod(path, mode)),
      lchown: (path, uid, gid) => this.run([path], () => fs.lchown(path, uid, gid)),
      lutimes: (path, atime, mtime) => this.run([path], () => fs.lutimes(path, atime, mtime)),
      ...(fs.access && { access: (path, mode) => this.run([path], () => fs.access!(path, mode)) }),
      ...(fs.link && { link: (from, to) => this.run([from, to], () => fs.link!(from, to)) }),
    };
  }

  /** Opens a file, and closes it again if the modes cannot be restored afterwards. */
  private async open(path: Path, flags: number, mode?: number): Promise<PromisesFile> {
    await using undo = new AsyncDisposableStack();
    const open = async (): Promise<PromisesFile> =>
      undo.adopt(await this.plainFs.open(path, flags, mode), (opened) => opened.close());
    const file = await this.run([path], open, ownerBitFor(flags));
    undo.move();
    return file;
  }

  /** @param ownerBit  the permission that the operation needs on the files themselves */
  async run<Result>(
    paths: readonly Path[],
    operation: () => Promise<Result>,
    ownerBit: number = 0,
  ): Promise<Result> {
    if (!this.isEnabled) return operation();
    try {
      return await this.lock.shared(operation);
    } catch (error) {
      if (errnoOf(error) !== "EACCES") throw error;
    }
    const needs = paths.map(textOf).flatMap((path) => this.needsOf(path, ownerBit));
    return this.lock.exclusive(() => this.withPermissions(needs, operation));
  }

  /** Lists the permissions that an operation needs, from the export's root down to the file. */
  private needsOf(path: string, ownerBit: number): Need[] {
    const needs = ownerBit === 0 ? [] : [{ path, bit: ownerBit }];
    for (let parent = path; parent.length > this.top.length;) {
      parent = parent.slice(0, Math.max(1, parent.lastIndexOf("/")));
      needs.push({ path: parent, bit: S_IXUSR });
    }
    return needs.reverse();
  }

  private async withPermissions<Result>(
    needs: readonly Need[],
    operation: () => Promise<Result>,
  ): Promise<Result> {
    const changed: { path: Path; mode: number }[] = [];
    try {
      for (const need of needs) {
        const path = nativeOf(need.path);
        const stats = await this.plainFs.lstat(path, BIGINT);
        const mode = Number(stats.mode) & 0o7777;
        if (typeOf(stats) === "symlink") break;
        if (mode & need.bit || !canRestoreMode(mode, Number(stats.gid))) continue;
        await this.plainFs.chmod(path, mode | need.bit).then(
          () => changed.push({ path, mode }),
          // Ignore a failed chmod (another user's file, or a read-only file system). The operation reports its own
          // error.
          () => undefined,
        );
      }
      return await operation();
    } finally {
      for (const { path, mode } of changed.reverse()) await this.plainFs.chmod(path, mode);
    }
  }
}

interface Need {
  readonly path: string;
  readonly bit: number;
}

/**
 * Checks whether chmod can restore `mode` exactly. chmod clears the set-group-ID bit unless the process is in the
 * file's group.
 */
export function canRestoreMode(mode: number, gid: number): boolean {
  return !(mode & SET_GID) || (process.getgroups?.().includes(gid) ?? true);
}

function ownerBitFor(flags: number): number {
  if (flags & (O_CREAT | O_PATH)) return 0;
  return flags & O_WRONLY ? S_IWUSR : S_IRUSR;
}
