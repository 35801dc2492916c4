/** Corrects the behaviour of memfs where it differs from POSIX in ways that programs notice. */
import { constants } from "node:fs";
import { posix } from "node:path";
import { fileError } from "../file-system.ts";
import { BIGINT, ifGone, type Path, type PromisesFs, type PromisesStats } from "./promises-fs.ts";
import { nsOf, secondsOf, typeOf } from "./stats.ts";

const volumeNumbers = new WeakMap<PromisesFs, bigint>();
let volumeCount = 0n;

/** Distinguishes the volumes of this process, whose files can have the same inode numbers and birth times. */
export function volumeNumberOf(fs: PromisesFs): bigint {
  if (!volumeNumbers.has(fs)) volumeNumbers.set(fs, volumeCount++);
  return volumeNumbers.get(fs)!;
}

/** Checks whether a file is in memory. One `fs` object can combine such files with files on disk, as unionfs does. */
export function isMemoryFile({ dev }: PromisesStats): boolean {
  return Number(dev) === 0;
}

export function correctMemfs(fs: PromisesFs): PromisesFs {
  return {
    realpath: (path) => fs.realpath(path),
    lstat: (path) => lstat(fs, path),
    readdir: (path, options) => fs.readdir(path, options),
    readlink: (path, options) => fs.readlink(path, options),
    open: async (path, flags, mode) => fs.open(requireUtf8(path), flags, mode),
    mkdir: async (path, mode) => fs.mkdir(requireUtf8(path), mode),
    symlink: async (target, path) => fs.symlink(requireUtf8(target), requireUtf8(path)),
    unlink: (path) => fs.unlink(path),
    rmdir: (path) => fs.rmdir(path),
    rename: async (from, to) => rename(fs, requireUtf8(from), requireUtf8(to)),
    async chmod(path, mode) {
      const before = await fs.lstat(path, BIGINT);
      await fs.chmod(path, mode);
      await restoreTimes(fs, path, before);
    },
    // Leave the owner of an in-memory file unchanged; the adapter records the new owner itself. memfs has no superuser,
    // so the server would lose access to a file that belonged to another user.
    async lchown(path, uid, gid) {
      const stats = await fs.lstat(path, BIGINT);
      await (isMemoryFile(stats) ? restoreTimes(fs, path, stats) : fs.lchown(path, uid, gid));
    },
    lutimes: (path, atime, mtime) => fs.lutimes(path, atime, mtime),
    ...(fs.access && { access: (path, mode) => fs.access!(path, mode) }),
    ...(fs.link && { link: async (from, to) => fs.link!(from, requireUtf8(to)) }),
  };
}

/** Rejects a path that is not valid UTF-8 (a buffer). memfs would replace the invalid bytes, merging distinct names. */
function requireUtf8(path: Path): string {
  if (typeof path !== "string") throw fileError("EINVAL");
  return path;
}

/**
 * Calls lstat and corrects the result. memfs reports one block for every file, and size 0 and mode 0666 for every
 * symbolic link.
 */
async function lstat(fs: PromisesFs, path: Path): Promise<PromisesStats> {
  if (typeof path !== "string") throw fileError("ENOENT");
  const stats = await fs.lstat(path, BIGINT);
  if (!isMemoryFile(stats)) return stats;
  const isLink = typeOf(stats) === "symlink";
  const mode = isLink ? Number(stats.mode) | 0o777 : stats.mode;
  const size = isLink ? Buffer.byteLength(await fs.readlink(path, { encoding: "buffer" })) : stats.size;
  // Use `stats` as the prototype of the result, because a copy would lose the fields that are getters.
  return Object.create(stats, { mode: { value: mode }, size: { value: size }, blocks: { value: undefined } });
}

/** Sets the access and modification times to those in `stats`, which also updates the change time. */
async function restoreTimes(fs: PromisesFs, path: Path, stats: PromisesStats): Promise<void> {
  // `lutimes` is called only if it exists, because the unionfs package lacks it.
  if (isMemoryFile(stats)) await fs.lutimes?.(path, secondsOf(nsOf(stats, "a")), secondsOf(nsOf(stats, "m")));
}

/**
 * Renames a file as POSIX requires. memfs does not unlink the file that a rename replaces, and moves a symbolic link's
 * target instead of the link.
 */
async function rename(fs: PromisesFs, from: string, to: string): Promise<void> {
  const moved = await fs.lstat(from, BIGINT);
  const replaced = await fs.lstat(to, BIGINT).catch(ifGone);
  if (!isMemoryFile(moved)) return fs.rename(from, to);
  // Check that both directories are writable first, so that the rename cannot fail after its target has been deleted.
  for (const path of [from, to]) await fs.access?.(posix.dirname(path), constants.W_OK);
  if (replaced?.ino === moved.ino) return;
  if (replaced !== undefined) await (typeOf(replaced) === "directory" ? fs.rmdir(to) : fs.unlink(to));
  if (typeOf(moved) === "symlink" && fs.link) {
    await fs.link(from, to);
    await fs.unlink(from);
  } else {
    await fs.rename(from, to);
    await restoreTimes(fs, to, moved);
  }
}
