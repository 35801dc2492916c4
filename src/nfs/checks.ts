/** What is refused before a file system sees it: wrong names, wrong types, and what the modes forbid (POSIX). */
import { sep } from "node:path";
import { stringToBytes } from "../xdr/index.ts";
import { type FileChanges, type FileInfo, fileError } from "./file-system.ts";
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
export function may(user: User, file: FileInfo, rights: number): boolean {
  if (user.uid === 0)
    return (rights & EXECUTE) === 0 || file.type === "directory" || (file.mode & 0o111) !== 0;
  const shift = user.uid === file.uid ? 6 : isIn(user, file.gid) ? 3 : 0;
  return ((file.mode >> shift) & rights) === rights;
}

export function requireDirectory(user: User, directory: FileInfo, rights: number): void {
  if (directory.type !== "directory") throw fileError("ENOTDIR");
  if (!may(user, directory, rights)) throw fileError("EACCES");
}

/** The owner may have opened the file before its mode changed, and to run a program it must be read (RFC 1813 §4.4). */
export function requireData(user: User, file: FileInfo, right: typeof READ | typeof WRITE): void {
  if (file.type !== "file") throw fileError(file.type === "directory" ? "EISDIR" : "EINVAL");
  if (owns(user, file) || may(user, file, right) || (right === READ && may(user, file, EXECUTE))) return;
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

/** @param choosesTime  a time is not simply now, which whoever may write can have */
export function requireChangeable(
  user: User,
  file: FileInfo,
  changes: FileChanges,
  choosesTime: boolean,
): void {
  const { size, uid, gid, mode, atimeNs, mtimeNs } = changes;
  if (size !== undefined) requireData(user, file, WRITE);
  if (size !== undefined && !Number.isSafeInteger(size)) throw fileError("EFBIG");
  if (uid !== undefined && uid !== file.uid && user.uid !== 0) throw fileError("EPERM");
  if (gid !== undefined && gid !== file.gid && !isIn(user, gid)) throw fileError("EPERM");
  if (owns(user, file)) return;
  if (choosesTime || (uid ?? gid ?? mode) !== undefined) throw fileError("EPERM");
  if ((atimeNs ?? mtimeNs) !== undefined && !may(user, file, WRITE)) throw fileError("EACCES");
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
