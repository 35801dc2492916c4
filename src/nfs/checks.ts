/** What is refused before a file system sees it: wrong names, wrong types, and what the modes forbid (POSIX). */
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

/** @param rights  a sum of READ, WRITE and EXECUTE */
export async function may(files: FileSystem, user: User, file: FileInfo, rights: number): Promise<boolean> {
  if (!modeAllows(user, file, rights)) return false;
  if (rights === 0 || owns(user, file)) return true;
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

/** The owner may have opened the file before its mode changed, and to run a program it must be read (RFC 1813 §4.4). */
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

/** @param ofDots  the code with which `.` and `..` are refused */
export function requireName(name: string, ofDots: string): void {
  if (name === "." || name === "..") throw fileError(ofDots);
  if (name === "" || name.includes("/") || name.includes(sep) || name.includes("\0"))
    throw fileError("EACCES");
  if (name.length > NAME_MAX_BYTES || stringToBytes(name).length > NAME_MAX_BYTES)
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

/** @param choosesTime  a time is not simply now, which whoever may write can have */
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

/** Nobody makes a program that runs in a group that is not theirs. */
export function modeFor(user: User, mode: number, gid: number): number {
  return isIn(user, gid) ? mode : mode & ~SET_GID;
}

/** A program that was changed loses its privileges. Undefined: the mode stays. */
export function modeAfterWrite(user: User, { mode }: FileInfo): number | undefined {
  const privileges = mode & (mode & 0o010 ? SET_UID | SET_GID : SET_UID);
  return user.uid === 0 || privileges === 0 ? undefined : mode & ~privileges;
}
