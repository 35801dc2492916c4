import { stringFromBytes, stringToBytes } from "../../xdr/index.ts";
import { ignoring } from "../status.ts";

export type Path = string | Buffer;
type Numeric = number | bigint;

/** The required subset of `fs.Stats`. The fields can be numbers or bigints. */
export interface PromisesStats
  extends Readonly<Record<"dev" | "ino" | "mode" | "nlink" | "uid" | "gid" | "size", Numeric>>,
    Readonly<Record<`${"a" | "m" | "c" | "birth"}timeMs`, Numeric>>,
    Partial<
      Readonly<Record<`${"a" | "m" | "c" | "birth"}timeNs` | "blocks" | "rdev", Numeric | undefined>>
    > {}

/** The required subset of `fs.promises.FileHandle`. */
export interface PromisesFile {
  stat(options: { bigint: true }): Promise<PromisesStats>;
  read(buffer: Buffer, offset: number, length: number, position: number): Promise<{ bytesRead: number }>;
  write(
    buffer: Uint8Array,
    offset: number,
    length: number,
    position: number,
  ): Promise<{ bytesWritten: number }>;
  truncate(length: number): Promise<void>;
  sync?(): Promise<void>;
  close(): Promise<void>;
}

/** The required subset of `fs.promises`. Each file must have a unique inode number. */
export interface PromisesFs {
  realpath(path: string): Promise<Path>;
  lstat(path: Path, options: { bigint: true }): Promise<PromisesStats>;
  readdir(path: Path, options: { encoding: "utf8" | "buffer" }): Promise<readonly unknown[]>;
  readlink(path: Path, options: { encoding: "buffer" }): Promise<Path>;
  open(path: Path, flags: number, mode?: number): Promise<PromisesFile>;
  mkdir(path: Path, mode: number): Promise<unknown>;
  symlink(target: Path, path: Path): Promise<void>;
  unlink(path: Path): Promise<void>;
  rmdir(path: Path): Promise<void>;
  rename(from: Path, to: Path): Promise<void>;
  chmod(path: Path, mode: number): Promise<void>;
  lchown(path: Path, uid: number, gid: number): Promise<void>;
  lutimes(path: Path, atime: number, mtime: number): Promise<void>;
  /**
   * Checks permissions, like `fs.promises.access`. Without this method, clients discover that the server cannot write a
   * file only after they have opened it.
   */
  access?(path: Path, mode: number): Promise<unknown>;
  link?(from: Path, to: Path): Promise<void>;
  statfs?(
    path: Path,
  ): Promise<
    Readonly<
      Record<"type" | "bsize" | "blocks" | "bavail" | "files" | "ffree", Numeric> & { bfree?: Numeric }
    >
  >;
}

export const BIGINT = { bigint: true } as const;

export const ifGone: (error: unknown) => undefined = ignoring("ENOENT", "ENOTDIR", "ELOOP");

/** Converts a path for `fs`. Invalid UTF-8 becomes a buffer, because Node.js would replace those bytes in a string. */
export function nativeOf(path: string): Path {
  return path.isWellFormed() ? path : Buffer.from(stringToBytes(path));
}

export function textOf(name: unknown): string {
  return typeof name === "string" ? name : stringFromBytes(name as Uint8Array);
}

export async function namesIn(fs: PromisesFs, path: Path): Promise<string[]> {
  const names = (await fs.readdir(path, { encoding: "utf8" })).map(textOf);
  // Read the names as buffers only if one may be invalid UTF-8, because buffers take ten times the memory.
  if (!names.some((name) => name.includes("\ufffd"))) return names;
  return (await fs.readdir(path, { encoding: "buffer" })).map(textOf);
}
