/**
 * The file operations of the directory's process. Handing a call to a thread costs more than most calls do, so the main
 * thread makes the calls that only touch one inode on a local disk. Every call that can be slow runs in a thread.
 */
import * as fs from "node:fs";
import { performance } from "node:perf_hooks";
import { promisify } from "node:util";
import { adapt } from "../adapter/adapter.ts";
import { blockingFs } from "../adapter/blocking-fs.ts";
import type { VolumeRecord } from "../adapter/export-volume.ts";
import { BLOCKING, IN_THREAD, linkProof } from "../adapter/link-proof-fs.ts";
import type { LocalDirectory } from "../adapter/local-exports.ts";
import { contains } from "../adapter/path-locks.ts";
import { type Path, type PromisesFs, textOf } from "../adapter/promises-fs.ts";
import type { FileSystem } from "../file-system.ts";
import { mountedDevices } from "../kernel-state.ts";

const read = promisify(fs.read);
const write = promisify(fs.write);
const fsync = promisify(fs.fsync);
const ftruncate = promisify(fs.ftruncate);

/** The file systems on a local disk. On others, such as NFS and FUSE, any call can hang. */
const DISK_TYPES = new Set(["ext2", "ext3", "ext4", "xfs", "btrfs", "f2fs", "zfs"]);
/** The file systems in memory, which never wait for a device. */
const MEMORY_TYPES = new Set(["tmpfs", "ramfs", "rootfs"]);
/**
 * How long the mount table is cached. If the export is mounted inside itself, the server must know that before the kernel's
 * cached attributes expire, or the main thread would wait for its own response.
 */
const MAX_AGE_MS = 100;

const plainDiskFs: PromisesFs = {
  ...blockingFs,
  async open(path, flags, mode) {
    const fd = fs.openSync(path, flags, mode);
    return {
      stat: async (options) => fs.fstatSync(fd, options),
      read: (...args) => read(fd, ...args),
      write: (...args) => write(fd, ...args),
      truncate: (length) => ftruncate(fd, length),
      sync: () => fsync(fd),
      close: async () => fs.closeSync(fd),
    };
  },
  readdir: fs.promises.readdir as PromisesFs["readdir"],
  // These calls free the blocks of a file, which takes long if the file is large.
  unlink: fs.promises.unlink,
  rename: fs.promises.rename,
};

/** Any change on overlayfs can copy a whole file from a lower layer. */
const plainOverlayFs: PromisesFs = {
  ...fs.promises,
  realpath: blockingFs.realpath,
  access: blockingFs.access!,
  lstat: blockingFs.lstat,
  readlink: blockingFs.readlink,
  open: (path, flags, mode) =>
    (flags & fs.constants.O_WRONLY ? fs.promises : plainDiskFs).open(path, flags, mode),
};

const plainMemoryFs: PromisesFs = {
  ...plainDiskFs,
  async open(path, flags, mode) {
    const fd = fs.openSync(path, flags, mode);
    return {
      stat: async (options) => fs.fstatSync(fd, options),
      read: async (...args) => ({ bytesRead: fs.readSync(fd, ...args) }),
      write: async (...args) => ({ bytesWritten: fs.writeSync(fd, ...args) }),
      truncate: (length) => ftruncate(fd, length),
      sync: () => fsync(fd),
      close: async () => fs.closeSync(fd),
    };
  },
};

const diskFs = linkProof(plainDiskFs, BLOCKING);
const overlayFs = linkProof(plainOverlayFs, BLOCKING);
const memoryFs = linkProof(plainMemoryFs, BLOCKING);
const otherFs = linkProof(fs.promises, IN_THREAD);

interface Mount {
  readonly path: string;
  readonly fs: PromisesFs;
}

/** Creates the file system for a directory. Only a process that does nothing else may use it. */
export function localFileSystem(
  { path, ...options }: LocalDirectory,
  volumeRecord?: VolumeRecord,
): Promise<FileSystem> {
  const mounts = new LocalMounts(path);
  const staysRoot = process.geteuid?.() === 0;
  return adapt(localFs(mounts), path, {
    ...options,
    staysRoot,
    volumeRecord,
    isVolatile: (file) => mounts.isVolatile(file),
  });
}

/** The file systems that hold the files of an exported directory. */
class LocalMounts {
  private readonly root: string;
  private mounts: readonly Mount[] = [];
  private readAtMs = -Infinity;

  constructor(root: string) {
    this.root = root;
  }

  fsOf(path: Path): PromisesFs {
    if (performance.now() - this.readAtMs > MAX_AGE_MS) this.read();
    const text = textOf(path);
    for (const mount of this.mounts) if (contains(mount.path, text)) return mount.fs;
    return otherFs;
  }

  isVolatile(path: string): boolean {
    return this.fsOf(path) === memoryFs;
  }

  /** Lists the mounts above and within the root, so that the first one that contains a path is the one that holds it. */
  private read(): void {
    this.readAtMs = performance.now();
    this.mounts = mountedDevices()
      .map(({ path, type }) => ({ path: textOf(path), fs: fsFor(type) }))
      .filter(({ path }) => contains(path, this.root) || contains(this.root, path))
      .reverse()
      .sort((a, b) => b.path.length - a.path.length);
  }
}

/** Returns operations that make each call as suits the file system of its path. */
function localFs(mounts: LocalMounts): PromisesFs {
  const fsOf = (path: Path): PromisesFs => mounts.fsOf(path);
  return {
    realpath: (path) => fsOf(path).realpath(path),
    access: (path, mode) => fsOf(path).access!(path, mode),
    lstat: (path, options) => fsOf(path).lstat(path, options),
    readdir: (path, options) => fsOf(path).readdir(path, options),
    readlink: (path, options) => fsOf(path).readlink(path, options),
    open: (path, flags, mode) => fsOf(path).open(path, flags, mode),
    mkdir: (path, mode) => fsOf(path).mkdir(path, mode),
    symlink: (target, path) => fsOf(path).symlink(target, path),
    unlink: (path) => fsOf(path).unlink(path),
    rmdir: (path) => fsOf(path).rmdir(path),
    rename: (from, to) => fsOf(to).rename(from, to),
    chmod: (path, mode) => fsOf(path).chmod(path, mode),
    lchown: (path, uid, gid) => fsOf(path).lchown(path, uid, gid),
    lutimes: (path, atime, mtime) => fsOf(path).lutimes(path, atime, mtime),
    link: (from, to) => fsOf(to).link!(from, to),
    statfs: (path) => fsOf(path).statfs!(path),
  };
}

function fsFor(type: string): PromisesFs {
  if (MEMORY_TYPES.has(type)) return memoryFs;
  if (type === "overlay") return overlayFs;
  return DISK_TYPES.has(type) ? diskFs : otherFs;
}
