export type FileType = "file" | "directory" | "symlink" | "block" | "character" | "socket" | "fifo";

/** A file as it is at one moment. A file system may add what it needs itself, such as a path. */
export interface FileInfo {
  /** At most 64 bytes that name this file and never another: the same after a rename, and after a restart. */
  readonly handle: Uint8Array;
  /** The inode number: 64 bits, as lasting as the handle. */
  readonly id: bigint;
  readonly type: FileType;
  /** The permissions, `0o7777` at most. The server holds callers to them. */
  readonly mode: number;
  /** How many names it has. */
  readonly links: number;
  readonly uid: number;
  readonly gid: number;
  readonly size: number;
  /** Nanoseconds since 1970. Clients keep what they have cached until `mtimeNs` or `ctimeNs` changes. */
  readonly atimeNs: bigint;
  readonly mtimeNs: bigint;
  readonly ctimeNs: bigint;
}

export interface DirectoryEntry<File extends FileInfo = FileInfo> {
  readonly name: string;
  /** From 1 to 2^62. A listing that is given it goes on after this entry, also when the directory has changed. */
  readonly cookie: bigint;
  readonly file: File;
}

/** What is undefined stays as it is. */
export interface FileChanges {
  readonly size?: number | undefined;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
  readonly mode?: number | undefined;
  readonly atimeNs?: bigint | undefined;
  readonly mtimeNs?: bigint | undefined;
}

export type NewFile =
  | { readonly type: "file" | "directory"; readonly mode: number }
  | { readonly type: "symlink"; readonly target: string };

export interface Space {
  readonly bytes: number;
  readonly freeBytes: number;
  readonly files: number;
  readonly freeFiles: number;
}

/**
 * What the server serves. A method is given only files of the right type that were found during the same call, and only
 * names of 1 to 255 bytes without `/` and NUL that are neither `.` nor `..`. Bytes that are not UTF-8 are in names as
 * `stringFromBytes` has them.
 *
 * Methods fail as those of `node:fs` do, with an error whose `code` is such as `ENOENT`: see {@link fileError}.
 */
export interface FileSystem<File extends FileInfo = FileInfo> {
  root(): Promise<File>;
  /**
   * @param handle  any bytes that a client has sent
   * @throws `EBADHANDLE` if they are no handle, `ESTALE` if the file is gone
   */
  find(handle: Uint8Array): Promise<File>;
  lookup(directory: File, name: string): Promise<File>;
  /** That of the root is the root. */
  parent(directory: File): Promise<File>;
  /**
   * @param after  the cookie of an entry; 0: from the beginning
   * @param expected  about how many entries will be taken
   */
  list(directory: File, after: bigint, expected: number): AsyncIterable<DirectoryEntry<File>>;
  /** Fewer than `count` bytes mean that the file ends there. */
  read(file: File, offset: number, count: number): Promise<Uint8Array>;
  readlink?(link: File): Promise<string>;
  space?(): Promise<Space>;
  /** Without it, all changes fail with `EROFS`. */
  readonly writer?: FileWriter<File> | undefined;
}

/** Changes of one file or directory come one after the other. While `remove`, `rename`, `link` or the making of a symbolic link runs, nothing else does. */
export interface FileWriter<File extends FileInfo = FileInfo> {
  /** @throws `EEXIST` if the name is taken */
  create(directory: File, name: string, what: NewFile): Promise<File>;
  /** When it returns, others read the data. They must outlast a loss of power only if `isDurable`, or after `sync`. */
  write(file: File, offset: number, data: Uint8Array, isDurable: boolean): Promise<void>;
  sync(file: File): Promise<void>;
  change(file: File, changes: FileChanges): Promise<void>;
  /** @param file  what has the name; a directory too, if it is empty */
  remove(directory: File, name: string, file: File): Promise<void>;
  /**
   * Replaces what has the new name.
   * @throws `ENOTEMPTY` if that is a directory with files, `EINVAL` if a directory would move into itself
   */
  rename(from: File, name: string, to: File, newName: string): Promise<void>;
  link?(file: File, directory: File, name: string): Promise<void>;
}

/**
 * An error for a file system to throw.
 * @param code  an errno's name; `EAGAIN` has the client wait and ask again. Also `EBADHANDLE` and `EBADCOOKIE`
 */
export function fileError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
