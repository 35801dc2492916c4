export type FileType = "file" | "directory" | "symlink" | "block" | "character" | "socket" | "fifo";

/** The attributes of a file at one moment. A file system may add its own fields, such as a path. */
export interface FileInfo {
  /**
   * The file handle, at most 64 bytes. It must survive renames and restarts, and must never refer to another
   * file.
   */
  readonly handle: Uint8Array;
  /** The 64-bit inode number. It must be as stable as the handle. */
  readonly id: bigint;
  readonly type: FileType;
  /** The permission bits, at most `0o7777`. The server enforces them. */
  readonly mode: number;
  /**
   * In the result of `create`, the permission bits that a default ACL has removed, or with `isModePending`, all that it would
   * remove. The server leaves them unset.
   */
  readonly withheldMode?: number | undefined;
  /** The number of hard links. */
  readonly links: number;
  readonly uid: number;
  readonly gid: number;
  readonly size: number;
  /** The disk space that the file uses, as `du` reports it. Default: `size`. */
  readonly allocatedBytes?: number | undefined;
  /** The numbers of a block or character device. */
  readonly deviceNumbers?: { readonly major: number; readonly minor: number } | undefined;
  /**
   * Times are in nanoseconds since 1970. Clients use their cached data until `mtimeNs` or `ctimeNs` changes.
   */
  readonly atimeNs: bigint;
  readonly mtimeNs: bigint;
  readonly ctimeNs: bigint;
}

export interface DirectoryEntry<File extends FileInfo = FileInfo> {
  readonly name: string;
  /**
   * The entry's position, from 1 to 2^62. A listing with this cookie must continue after this entry, even if
   * the directory has changed.
   */
  readonly cookie: bigint;
  /**
   * The entry's file. An empty handle means that its attributes are unavailable; clients then get only the name and
   * `id`.
   */
  readonly file: File;
}

/** The attributes to change. An undefined attribute is left unchanged. */
export interface FileChanges {
  readonly size?: number | undefined;
  readonly uid?: number | undefined;
  readonly gid?: number | undefined;
  readonly mode?: number | undefined;
  readonly atimeNs?: bigint | undefined;
  readonly mtimeNs?: bigint | undefined;
  /** True if both times stand for "now". Any user who can write the file may make this change. */
  readonly isTouch?: boolean | undefined;
}

export type NewFile =
  | {
      readonly type: "file" | "directory";
      readonly mode: number;
      /** Whether `mode` is provisional. After an exclusive create, the client sends the mode in a second call. */
      readonly isModePending?: boolean | undefined;
    }
  | { readonly type: "symlink"; readonly target: string };

export interface Space {
  readonly bytes: number;
  readonly freeBytes: number;
  /** Unused space that only root can use, in addition to `freeBytes`. Default: 0. */
  readonly reservedBytes?: number | undefined;
  readonly files: number;
  readonly freeFiles: number;
}

/**
 * A file system that the server can export.
 *
 * The server validates arguments first. Each file has the right type and was looked up during the same NFS
 * call. Each name has 1 to 255 bytes, contains no `/` or NUL, and is not `.` or `..`. Bytes that are not
 * valid UTF-8 are represented as in `stringFromBytes`.
 *
 * Like the functions of `node:fs`, methods fail with an error that has a `code` such as `ENOENT`. See {@link
 * fileError}.
 */
export interface FileSystem<File extends FileInfo = FileInfo> {
  root(): Promise<File>;
  /**
   * Returns the file for a handle.
   * @param handle  unvalidated bytes from a client
   * @throws `EBADHANDLE` if the handle is malformed, or `ESTALE` if the file no longer exists
   */
  find(handle: Uint8Array): Promise<File>;
  lookup(directory: File, name: string): Promise<File>;
  /** Returns the parent directory. The root is its own parent. */
  parent(directory: File): Promise<File>;
  /**
   * Lists a directory.
   * @param after  the cookie of the entry to continue after, or 0 to start at the beginning
   * @param expected  an estimate of how many entries the server will read
   */
  list(directory: File, after: bigint, expected: number): AsyncIterable<DirectoryEntry<File>>;
  /** Reads from a file. Returning fewer than `count` bytes signals the end of the file. */
  read(file: File, offset: number, count: number): Promise<Uint8Array>;
  /**
   * Returns the permissions in `wanted` that the file system's operations will honour. Implement this if they can
   * refuse access that the mode allows. Clients then fail in `open`, before they have buffered any writes.
   * @param wanted  a sum of 4 (read), 2 (write) and 1 (execute or search)
   */
  allowedAccess?(file: File, wanted: number): Promise<number>;
  /**
   * Applies rules that the mode does not show, such as an ACL. The server calls this only if the mode or `grants`
   * allows the access, and never for root or the file's owner.
   * @param rights  a sum of 4 (read), 2 (write) and 1 (execute or search)
   */
  permits?(
    file: File,
    user: { readonly uid: number; readonly gid: number; readonly gids: readonly number[] },
    rights: number,
  ): Promise<boolean>;
  /**
   * Allows an access that the mode denies, as an ACL entry for a named user can. The server never calls this for root or
   * the file's owner.
   * @param rights  a sum of 4 (read), 2 (write) and 1 (execute or search)
   */
  grants?(
    file: File,
    user: { readonly uid: number; readonly gid: number; readonly gids: readonly number[] },
    rights: number,
  ): Promise<boolean>;
  readlink?(link: File): Promise<string>;
  /** Returns the capacity of the volume that contains `file`, which is the root by default. */
  space?(file?: File): Promise<Space>;
  /** The write operations. If omitted, the file system is read-only and all changes fail with `EROFS`. */
  readonly writer?: FileWriter<File> | undefined;
}

/**
 * The write operations of a file system. The server runs changes to the same file or directory one at a time.
 * Unless `allowsOverlap` is true, no other operation runs during `remove`, `rename`, `link` or the creation of a
 * symbolic link.
 *
 * Every change other than a `write` must be durable when its promise resolves.
 */
export interface FileWriter<File extends FileInfo = FileInfo> {
  /**
   * Whether a file may be renamed or removed while another call uses it. If true, a slow call delays only its own file.
   * Adding, removing or renaming a name then counts as a change of its directory, and of a directory that it removes or
   * replaces. Directories still move one at a time. Default: false.
   */
  readonly allowsOverlap?: boolean | undefined;
  /**
   * Creates a file of any type.
   * @param attributes  the file's initial attributes. Applying them is optional, and saves calls to `change`
   * @throws `EEXIST` if the name already exists
   */
  create(directory: File, name: string, what: NewFile, attributes?: FileChanges): Promise<File>;
  /**
   * Writes to a file. The data must be visible to readers when the promise resolves. It must survive a power
   * failure only if `isDurable` is true, or after `sync`.
   */
  write(file: File, offset: number, data: Uint8Array, isDurable: boolean): Promise<void>;
  sync(file: File): Promise<void>;
  change(file: File, changes: FileChanges): Promise<void>;
  /**
   * Removes a file or an empty directory.
   * @param file  the file that `name` refers to
   */
  remove(directory: File, name: string, file: File): Promise<void>;
  /**
   * Renames a file, replacing any file that has the new name.
   * @throws `ENOTEMPTY` if the target is a non-empty directory, or `EINVAL` if a directory would move into
   *   itself
   */
  rename(from: File, name: string, to: File, newName: string): Promise<void>;
  link?(file: File, directory: File, name: string): Promise<void>;
  /**
   * Checks whether adding `bytes` to a file or directory would use space that is reserved for root. If so, other callers
   * get `ENOSPC`.
   */
  needsReservedSpace?(file: File, bytes: number): Promise<boolean>;
}

/**
 * Creates an error for a file system to throw.
 * @param code  an errno name, `EBADHANDLE` or `EBADCOOKIE`. `EAGAIN` makes the client wait and retry
 */
export function fileError(code: string): Error {
  return Object.assign(new Error(code), { code });
}
