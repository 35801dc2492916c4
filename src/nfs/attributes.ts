import type { FileChanges, FileInfo, FileType } from "./file-system.ts";
import {
  type Fattr3,
  Ftype3,
  type Nfstime3,
  type Sattr3,
  type SetTime,
  TimeHow,
  type WccData,
} from "./gen/nfs.ts";

const TYPES: Readonly<Record<FileType, Ftype3>> = {
  file: Ftype3.NF3REG,
  directory: Ftype3.NF3DIR,
  symlink: Ftype3.NF3LNK,
  block: Ftype3.NF3BLK,
  character: Ftype3.NF3CHR,
  socket: Ftype3.NF3SOCK,
  fifo: Ftype3.NF3FIFO,
};
const SECOND_NS = 1_000_000_000n;
const LAST_NS = 2n ** 32n * SECOND_NS - 1n;

/** Converts nanoseconds to an NFSv3 time, clamped to the protocol's range of 1970 to 2106. */
export function timeOf(ns: bigint): Nfstime3 {
  const within = ns < 0n ? 0n : ns > LAST_NS ? LAST_NS : ns;
  return { seconds: Number(within / SECOND_NS), nseconds: Number(within % SECOND_NS) };
}

export function nsOf({ seconds, nseconds }: Nfstime3): bigint {
  return BigInt(seconds) * SECOND_NS + BigInt(nseconds);
}

export function attributesOf(file: FileInfo): Fattr3 {
  const size = BigInt(file.size);
  return {
    type: TYPES[file.type],
    mode: file.mode,
    nlink: file.links,
    uid: file.uid,
    gid: file.gid,
    size,
    used: BigInt(file.allocatedBytes ?? size),
    rdev: { specdata1: file.deviceNumbers?.major ?? 0, specdata2: file.deviceNumbers?.minor ?? 0 },
    fsid: 1n,
    fileid: file.id,
    atime: timeOf(file.atimeNs),
    mtime: timeOf(file.mtimeNs),
    ctime: timeOf(file.ctimeNs),
  };
}

/**
 * Builds the weak cache consistency data of a reply, which is a file's attributes before and after a change.
 * @param after  the new attributes, or undefined if they are unknown
 */
export function wccOf(before: FileInfo, after: FileInfo | undefined): WccData {
  return {
    before: { size: BigInt(before.size), mtime: timeOf(before.mtimeNs), ctime: timeOf(before.ctimeNs) },
    after: after === undefined ? null : attributesOf(after),
  };
}

export function changesOf({ size, uid, gid, mode, atime, mtime }: Sattr3): FileChanges {
  const nowNs = BigInt(Date.now()) * 1_000_000n;
  const wanted = (time: SetTime): bigint | undefined => {
    if (time.setIt === TimeHow.SET_TO_CLIENT_TIME) return nsOf(time.time);
    return time.setIt === TimeHow.SET_TO_SERVER_TIME ? nowNs : undefined;
  };
  return {
    size: size === null ? undefined : Number(size),
    uid: uid ?? undefined,
    gid: gid ?? undefined,
    mode: mode === null ? undefined : mode & 0o7777,
    atimeNs: wanted(atime),
    mtimeNs: wanted(mtime),
  };
}
