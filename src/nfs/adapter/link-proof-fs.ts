/**
 * Keeps the kernel from following symbolic links in the server's paths. The server verifies a path before it uses it, but a
 * local program can put a link in its place between the two system calls. The operation would then reach a file outside the
 * export, with the server's privileges.
 *
 * Node.js lacks openat(2) and its relatives. Each operation therefore holds the verified directory open, and names its entry
 * through `/proc/self/fd`.
 */
import * as fs from "node:fs";
import { basename, dirname } from "node:path";
import { promisify } from "node:util";
import { fileError } from "../file-system.ts";
import { O_PATH } from "./identities.ts";
import { nativeOf, type Path, type PromisesFs, textOf } from "./promises-fs.ts";

const { O_DIRECTORY, O_NOFOLLOW } = fs.constants;
const DESCRIPTORS = "/proc/self/fd";
const PATH_MAX = 4096;

/**
 * The options of an `lstat` whose result is accepted only if it is a file that the server knows. A link then leads to nothing new, so
 * this most frequent call is spared the cost of the protection.
 */
export const KNOWN_FILE = { bigint: true, isKnownFile: true } as const;

/** The calls with plain descriptors that can wait for a file system. */
export interface DescriptorCalls {
  open(path: Path, flags: number): number | Promise<number>;
  fstat(fd: number): fs.Stats | Promise<fs.Stats>;
}

export const BLOCKING: DescriptorCalls = { open: fs.openSync, fstat: fs.fstatSync };
export const IN_THREAD: DescriptorCalls = { open: promisify(fs.open), fstat: promisify(fs.fstat) };

/**
 * Wraps the operations on this machine's files. They then fail with ENOTDIR or ELOOP where they would follow a link. A system
 * without `/proc` has no such protection.
 * @param calls  must block the thread only if `plain.lstat` does
 */
export function linkProof(plain: PromisesFs, calls: DescriptorCalls): PromisesFs {
  if (!fs.existsSync(DESCRIPTORS)) return plain;
  const paths = new HeldPaths(calls);
  return {
    realpath: (path) => plain.realpath(path),
    statfs: (path) => plain.statfs!(path),
    lstat: (path, options) =>
      "isKnownFile" in options
        ? plain.lstat(path, options)
        : paths.entry(path, (held) => plain.lstat(held, options)),
    readlink: (path, options) => paths.entry(path, (held) => plain.readlink(held, options)),
    open: (path, flags, mode) => paths.entry(path, (held) => plain.open(held, flags | O_NOFOLLOW, mode)),
    mkdir: (path, mode) => paths.entry(path, (held) => plain.mkdir(held, mode)),
    symlink: (target, path) => paths.entry(path, (held) => plain.symlink(target, held)),
    unlink: (path) => paths.entry(path, (held) => plain.unlink(held)),
    rmdir: (path) => paths.entry(path, (held) => plain.rmdir(held)),
    lchown: (path, uid, gid) => paths.entry(path, (held) => plain.lchown(held, uid, gid)),
    lutimes: (path, atime, mtime) => paths.entry(path, (held) => plain.lutimes(held, atime, mtime)),
    rename: (from, to) => paths.entry(from, (old) => paths.entry(to, (held) => plain.rename(old, held))),
    link: (from, to) => paths.entry(from, (old) => paths.entry(to, (held) => plain.link!(old, held))),
    // These calls would also follow a link in the last component.
    access: (path, mode) => paths.file(path, (held) => plain.access!(held, mode)),
    chmod: (path, mode) => paths.file(path, (held) => plain.chmod(held, mode)),
    readdir: (path, options) => paths.file(path, (held) => plain.readdir(held, options)),
  };
}

type Operation<Result> = (held: Path) => Result | Promise<Result>;

/** Runs operations with paths that no other program can redirect. */
class HeldPaths {
  private readonly calls: DescriptorCalls;

  constructor(calls: DescriptorCalls) {
    this.calls = calls;
  }

  /** Holds the directory of `path`. The operation must not follow a link in the last component. */
  async entry<Result>(path: Path, operation: Operation<Result>): Promise<Result> {
    // The held path is short, but the server could not verify a file beyond this limit again.
    if (Buffer.byteLength(path) >= PATH_MAX) throw fileError("ENAMETOOLONG");
    const text = textOf(path);
    const fd = await this.openDirectory(dirname(text));
    return this.using(fd, `${DESCRIPTORS}/${fd}/${basename(text)}`, text, operation);
  }

  /** Holds the file itself, which must not be a link. */
  async file<Result>(path: Path, operation: Operation<Result>): Promise<Result> {
    const fd = await this.entry(path, (held) => this.calls.open(held, O_PATH | O_NOFOLLOW));
    return this.using(fd, `${DESCRIPTORS}/${fd}`, textOf(path), async (held) => {
      if ((await this.calls.fstat(fd)).isSymbolicLink()) throw fileError("ELOOP");
      return operation(held);
    });
  }

  private async openDirectory(path: string): Promise<number> {
    const fd = await this.calls.open(nativeOf(path), O_PATH | O_DIRECTORY);
    if (hasPath(fd, path)) return fd;
    fs.closeSync(fd);
    // Either the path has led through a link, or the file system ignores case and spells the path differently.
    if (path === "/") throw fileError("ENOENT");
    return this.entry(nativeOf(path), (held) => this.calls.open(held, O_PATH | O_DIRECTORY | O_NOFOLLOW));
  }

  private async using<Result>(
    fd: number,
    held: string,
    path: string,
    operation: Operation<Result>,
  ): Promise<Result> {
    try {
      return await operation(nativeOf(held));
    } catch (error) {
      if (error instanceof Error) error.message = error.message.replace(`'${held}'`, () => `'${path}'`);
      throw error;
    } finally {
      fs.closeSync(fd);
    }
  }
}

function hasPath(fd: number, path: string): boolean {
  try {
    return textOf(fs.readlinkSync(`${DESCRIPTORS}/${fd}`, "buffer")) === path;
  } catch {
    // A link can lead to a directory whose path is too long to report.
    return false;
  }
}
