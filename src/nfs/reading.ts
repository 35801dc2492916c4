/** The read-only NFS procedures (RFC 1813 §3.3). `statusOf` maps their errors to NFS statuses. */
import { attributesOf } from "./attributes.ts";
import {
  EXECUTE,
  may,
  NAME_MAX_BYTES,
  READ,
  requireData,
  requireDirectory,
  requireName,
  WRITE,
} from "./checks.ts";
import { type FileInfo, type FileSystem, fileError } from "./file-system.ts";
import * as nfs from "./gen/nfs.ts";
import type { User, UserMapping } from "./users.ts";

/** The most bytes in a READ or a WRITE. */
export const TRANSFER_BYTES: number = 1024 * 1024;
/** The most bytes in a page of a listing. */
export const LISTING_BYTES: number = 64 * 1024;
const UNKNOWN_SPACE = { bytes: 0, freeBytes: 0, reservedBytes: 0, files: 0, freeFiles: 0 };

export function ok<Resok>(resok: Resok): { status: typeof nfs.Nfsstat3.NFS3_OK; resok: Resok } {
  return { status: nfs.Nfsstat3.NFS3_OK, resok };
}

export async function lookUp(
  files: FileSystem,
  user: User,
  directory: FileInfo,
  name: string,
): Promise<FileInfo> {
  await requireDirectory(files, user, directory, EXECUTE);
  if (name === ".") return directory;
  if (name === "..") return files.parent(directory);
  requireName(name, "EINVAL");
  return await files.lookup(directory, name);
}

export function readingHandlers(files: FileSystem, userOf: UserMapping): Partial<nfs.NfsV3Handlers> {
  return {
    getattr: async (handle) => ({
      status: nfs.Nfsstat3.NFS3_OK,
      attributes: attributesOf(await files.find(handle)),
    }),
    lookup: async ({ dir, name }, context) => {
      const directory = await files.find(dir);
      const file = await lookUp(files, userOf(context), directory, name);
      return ok({
        object: file.handle,
        objAttributes: attributesOf(file),
        dirAttributes: attributesOf(directory),
      });
    },
    access: async ({ object, access }, context) => {
      const file = await files.find(object);
      const granted = await accessOf(files, userOf(context), file);
      return ok({ attributes: attributesOf(file), access: access & granted });
    },
    readlink: async (handle) => {
      const link = await files.find(handle);
      if (link.type !== "symlink" || files.readlink === undefined) throw fileError("EINVAL");
      return ok({ attributes: attributesOf(link), data: await files.readlink(link) });
    },
    read: async ({ file: handle, offset, count }, context) => {
      const file = await files.find(handle);
      await requireData(files, userOf(context), file, READ);
      const left = Math.max(0, file.size - Number(offset));
      const wanted = Math.min(count, left, TRANSFER_BYTES);
      const data = wanted === 0 ? new Uint8Array(0) : await files.read(file, Number(offset), wanted);
      const eof = data.length === left || data.length < wanted;
      return ok({ attributes: attributesOf(file), count: data.length, eof, data });
    },
    fsstat: async (handle) => {
      const file = await files.find(handle);
      const attributes = attributesOf(file);
      const space = (await files.space?.(file)) ?? UNKNOWN_SPACE;
      const abytes = BigInt(space.freeBytes);
      const fbytes = abytes + BigInt(space.reservedBytes ?? 0);
      const ffiles = BigInt(space.freeFiles);
      const tbytes = BigInt(space.bytes);
      const tfiles = BigInt(space.files);
      return ok({ attributes, tbytes, fbytes, abytes, tfiles, ffiles, afiles: ffiles, invarsec: 0 });
    },
    fsinfo: async (handle) => ok(infoOf(files, await files.find(handle))),
    pathconf: async (handle) =>
      ok({
        attributes: attributesOf(await files.find(handle)),
        linkmax: files.writer?.link === undefined ? 1 : 32_000,
        nameMax: NAME_MAX_BYTES,
        noTrunc: true,
        chownRestricted: true,
        caseInsensitive: false,
        casePreserving: true,
      }),
  };
}

/**
 * Returns the ACCESS3 permission bits that a user has on a file. Applies every check that an operation must pass: the
 * mode, a read-only export, and the file system's own limits (RFC 1813 §3.3.4). Clients buffer writes, so a later
 * refusal would appear only in `close`, which shells ignore.
 */
async function accessOf(files: FileSystem, user: User, file: FileInfo): Promise<number> {
  let allowed = 0;
  // Pipes, sockets and devices stay writable in a read-only export, because writes to them never reach the server.
  const isReadOnly = files.writer === undefined && (file.type === "file" || file.type === "directory");
  for (const permission of isReadOnly ? [READ, EXECUTE] : [READ, WRITE, EXECUTE]) {
    // Check write and execute together for a directory, because changing it needs one ACL entry that grants both.
    const rights = permission === WRITE && file.type === "directory" ? WRITE | EXECUTE : permission;
    if (await may(files, user, file, rights)) allowed |= permission;
  }
  allowed &= (await files.allowedAccess?.(file, allowed)) ?? allowed;
  const granted = (needed: number, bits: number): number => ((allowed & needed) === needed ? bits : 0);
  const changes = nfs.ACCESS3_MODIFY | nfs.ACCESS3_EXTEND;
  const others =
    file.type === "directory"
      ? granted(EXECUTE, nfs.ACCESS3_LOOKUP) | granted(WRITE | EXECUTE, changes | nfs.ACCESS3_DELETE)
      : granted(EXECUTE, nfs.ACCESS3_EXECUTE) | granted(WRITE, changes);
  return granted(READ, nfs.ACCESS3_READ) | others;
}

function infoOf({ readlink, writer }: FileSystem, file: FileInfo): nfs.Fsinfo3resok {
  return {
    attributes: attributesOf(file),
    rtmax: TRANSFER_BYTES,
    rtpref: TRANSFER_BYTES,
    rtmult: 4096,
    wtmax: TRANSFER_BYTES,
    wtpref: TRANSFER_BYTES,
    wtmult: 4096,
    dtpref: LISTING_BYTES,
    maxfilesize: BigInt(Number.MAX_SAFE_INTEGER),
    timeDelta: { seconds: 0, nseconds: 1000 },
    properties:
      nfs.FSF3_HOMOGENEOUS |
      nfs.FSF3_CANSETTIME |
      (readlink ? nfs.FSF3_SYMLINK : 0) |
      (writer?.link ? nfs.FSF3_LINK : 0),
  };
}
