/** Checks names, file types and POSIX permissions before a call reaches the file system. */
import { sep } from "node:path";
import { stringToBytes } from "../xdr/index.ts";
import { type FileChanges, type FileInfo, type FileSystem, fileError } from "./file-system.ts";
import { protectsHardLinks } from "./kernel-state.ts";
import type { User } from "./users.ts";

export const NAME_MAX_BYTES = 255;
export const READ = 4;
export const WRITE = 2;
export const EXECUTE = 1;
export const SET_UID = 0o4000;
export const SET_GID = 0o2000;
const STICKY = 0o1000;

const isIn = (user: User, gid: number): boolean =>
  user.uid === 0 || user.gid === gid || user.gids.includes(gid);

export const owns = (user: User, file: FileInfo): boolean => user.uid === 0 || user.uid === file.uid;

/**
 * Checks whether a user has the given permissions on a file.
 * @param rights  a sum of READ, WRITE and EXECUTE
 */
export async function may(files: FileSystem, user: User, file: FileInfo, rights: number): Promise<boolean> {
  if (rights === 0 || owns(user, file)) return modeAllows(user, file, rights);
  if (!modeAllows(user, file, rights) && !(await files.grants?.(file, user, rights))) return false;
  return files.permits?.(file, user, rights) ?? true;
}

function modeAllows(user: User, file: FileInfo, rights: number): boolean {
  if (user.uid === 0)
    return (rights & EXECUTE) === 0 || file.type === "directory" || (file.mode & 0o111) !== 0;
  const shift = user.uid === file.uid ? 6 : isIn(user, file.gid) ? 3 : 0;
  return ((file.mode >> shift) & rights) === rights;
}

export async function requireDirectory(
  files: FileSystem,
  user: User,
  directory: FileInfo,
  rights: number,
): Promise<void> {
  if (directory.type !== "directory") throw fileError("ENOTDIR");
  if (!(await may(files, user, directory, rights))) throw fileError("EACCES");
}

/**
 * Throws unless the user may read or write a regular file's data (RFC 1813 §4.4). The owner always may, because the
 * file could have been opened before its mode changed. Execute permission allows reading, because a client must read a
 * program to run it.
 */
export async function requireData(
  files: FileSystem,
  user: User,
  file: FileInfo,
  right: typeof READ | typeof WRITE,
): Promise<void> {
  if (file.type !== "file") throw fileError(file.type === "directory" ? "EISDIR" : "EINVAL");
  if (
    owns(user, file) ||
    (await may(files, user, file, right)) ||
    (right === READ && (await may(files, user, file, EXECUTE)))
  )
    return;
  throw fileError("EACCES");
}

/**
 * Throws unless `name` is valid for a directory entry.
 * @param dotNameError  the error code for `.` and `..`
 */
export function requireName(name: string, dotNameError: string): void {
  if (name === "." || name === "..") throw fileError(dotNameError);
  if (name === "" || name.includes("/") || name.includes(sep) || name.includes("\0"))
    throw fileError("EACCES");
  // A UTF-16 code unit takes at most three bytes, so a short name need not be encoded.
  if (name.length * 3 > NAME_MAX_BYTES && stringToBytes(name).length > NAME_MAX_BYTES)
    throw fileError("ENAMETOOLONG");
}

export function requireRemovable(user: User, directory: FileInfo, file: FileInfo): void {
  if (directory.mode & STICKY && !owns(user, directory) && !owns(user, file)) throw fileError("EPERM");
}

/** Applies `protected_hardlinks` (see proc(5)) to the caller. The kernel applies it only to the server's user. */
export async function requireLinkable(files: FileSystem, user: User, file: FileInfo): Promise<void> {
  if (owns(user, file) || !protectsHardLinks()) return;
  const isPrivileged = modeAfterWrite(user, file) !== undefined;
  if (file.type !== "file" || isPrivileged || !(await may(files, user, file, READ | WRITE)))
    throw fileError("EPERM");
}

/**
 * Throws unless the user may make these changes to a file's attributes.
 * @param choosesTime  whether the client supplies a time, which needs ownership. "Now" needs only write permission
 */
export async function requireChangeable(
  files: FileSystem,
  user: User,
  file: FileInfo,
  changes: FileChanges,
  choosesTime: boolean,
): Promise<void> {
  const { size, uid, gid, mode, atimeNs, mtimeNs } = changes;
  if (size !== undefined) await requireData(files, user, file, WRITE);
  if (size !== undefined && !Number.isSafeInteger(size)) throw fileError("EFBIG");
  if (uid !== undefined && uid !== file.uid && user.uid !== 0) throw fileError("EPERM");
  if (gid !== undefined && gid !== file.gid && !isIn(user, gid)) throw fileError("EPERM");
  if (owns(user, file)) return;
  if (choosesTime || (uid ?? gid ?? mode) !== undefined) throw fileError("EPERM");
  if ((atimeNs ?? mtimeNs) !== undefined && !(await may(files, user, file, WRITE))) throw fileError("EACCES");
}

/** Returns `mode`, with the set-group-ID bit cleared unless the user is root or belongs to the group `gid`. */
export function modeFor(user: User, mode: number, gid: number): number {
  return isIn(user, gid) ? mode : mode & ~SET_GID;
}

/**
 * Returns the mode after a write has cleared the set-user-ID and set-group-ID bits, or undefined if it is unchanged.
 */
export function modeAfterWrite(user: User, { mode }: FileInfo): number | undefined {
  const privileges = mode & (mode & 0o010 ? SET_UID | SET_GID : SET_UID);
  return user.uid === 0 || privileges === 0 ? undefined : mode & ~privileges;
}
