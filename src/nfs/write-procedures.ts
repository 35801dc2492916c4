import { randomBytes } from "node:crypto";
import type { CallContext } from "../oncrpc/index.ts";
import { attributesOf, changesOf, nsOf, timeOf, wccOf } from "./attributes.ts";
import {
  EXECUTE,
  may,
  modeAfterWrite,
  modeFor,
  requireChangeable,
  requireData,
  requireDirectory,
  requireLinkable,
  requireName,
  requireRemovable,
  SET_GID,
  WRITE,
} from "./checks.ts";
import {
  type FileChanges,
  type FileInfo,
  type FileSystem,
  type FileWriter,
  fileError,
  type NewFile,
} from "./file-system.ts";
import * as nfs from "./gen/nfs.ts";
import { PendingModes } from "./pending-modes.ts";
import { ok } from "./reading.ts";
import { ignoring, statusOf } from "./status.ts";
import type { User, UserMapping } from "./users.ts";

const status = nfs.Nfsstat3.NFS3_OK;
const PATH_MAX = 4096;
/**
 * The errors after which unsynced writes may be lost, so that the write verifier must change. Undefined stands for an
 * error without a status.
 */
const STORAGE_FAILURES = new Set<nfs.Nfsstat3 | undefined>([
  nfs.Nfsstat3.NFS3ERR_IO,
  nfs.Nfsstat3.NFS3ERR_NOSPC,
  nfs.Nfsstat3.NFS3ERR_DQUOT,
  undefined,
]);

/** The procedures that modify the file system (RFC 1813 §3.3). `statusOf` maps their errors to NFS statuses. */
export class WriteProcedures {
  private readonly files: FileSystem;
  private readonly writer: FileWriter;
  private readonly userOf: UserMapping;
  private readonly pendingModes = new PendingModes();
  /** The write verifier. It changes at each restart and failed sync, so clients resend uncommitted writes. */
  private verf = randomBytes(nfs.NFS3_VERFSIZE);

  constructor(files: FileSystem, writer: FileWriter, userOf: UserMapping) {
    this.files = files;
    this.writer = writer;
    this.userOf = userOf;
  }

  async setattr(
    { object, newAttributes, guard }: nfs.Setattr3args,
    context: CallContext,
  ): Promise<nfs.Wcc3res> {
    const user = this.userOf(context);
    const file = await this.files.find(object);
    if (guard !== null && nsOf(guard) !== nsOf(timeOf(file.ctimeNs))) throw fileError("ENOT_SYNC");
    const changes = changesOf(newAttributes);
    await requireChangeable(
      this.files,
      user,
      file,
      changes,
      "time" in newAttributes.atime || "time" in newAttributes.mtime,
    );
    let { mode } = changes;
    if (mode !== undefined)
      mode = modeFor(user, mode & ~this.pendingModes.withheldFrom(file), changes.gid ?? file.gid);
    else if (changes.size !== undefined) mode = modeAfterWrite(user, file);
    const isTouch = [newAttributes.atime, newAttributes.mtime].every(
      ({ setIt }) => setIt === nfs.TimeHow.SET_TO_SERVER_TIME,
    );
    await this.checkSync(this.writer.change(file, { ...changes, mode, ...(isTouch && { isTouch }) }));
    this.pendingModes.delete(file);
    return { status, wcc: await this.changed(file) };
  }

  async write(
    { file: handle, offset, count, stable, data }: nfs.Write3args,
    context: CallContext,
  ): Promise<nfs.Write3res> {
    const user = this.userOf(context);
    const file = await this.files.find(handle);
    await requireData(this.files, user, file, WRITE);
    if (count > data.length) throw fileError("EINVAL");
    if (!Number.isSafeInteger(Number(offset) + count)) throw fileError("EFBIG");
    const hasHoles = (file.allocatedBytes ?? file.size) < file.size;
    if (hasHoles || Number(offset) + count > file.size) await this.requireSpace(user, file, count);
    const mode = modeAfterWrite(user, file);
    if (mode !== undefined) await this.writer.change(file, { mode }).catch(ignoring("EPERM"));
    const isDurable = stable !== nfs.StableHow.UNSTABLE;
    const { verf } = this;
    await this.checkSync(this.writer.write(file, Number(offset), data.subarray(0, count), isDurable));
    const committed = isDurable ? nfs.StableHow.FILE_SYNC : stable;
    return ok({ wcc: await this.changed(file), count, committed, verf });
  }

  async commit({ file: handle }: nfs.Range3args, context: CallContext): Promise<nfs.Commit3res> {
    const file = await this.files.find(handle);
    await requireData(this.files, this.userOf(context), file, WRITE);
    await this.checkSync(this.writer.sync(file));
    return ok({ wcc: wccOf(file, file), verf: this.verf });
  }

  async create({ where, how }: nfs.Create3args, context: CallContext): Promise<nfs.Create3res> {
    const [user, directory] = await this.directoryAt(where, context, "EEXIST");
    const changes = "verf" in how ? verifierAsTimes(how.verf) : changesOf(how.attributes);
    const what = {
      type: "file",
      mode: changes.mode ?? 0o600,
      ...("verf" in how && { isModePending: true }),
    } as const;
    const file = await this.make(user, directory, where.name, what, changes).catch(ignoring("EEXIST"));
    if (file !== undefined) return this.made(directory, file);
    const there = await this.files.lookup(directory, where.name);
    const isOwn = "verf" in how && there.mtimeNs === changes.mtimeNs && there.atimeNs === changes.atimeNs;
    if (there.type !== "file" || !(isOwn || how.mode === nfs.Createmode3.UNCHECKED))
      throw fileError("EEXIST");
    if (changes.size === undefined) return this.made(directory, there);
    const cut = { size: changes.size, mode: modeAfterWrite(user, there) };
    await requireChangeable(this.files, user, there, { size: cut.size }, false);
    await this.checkSync(this.writer.change(there, cut));
    return this.made(directory, await this.files.find(there.handle));
  }

  async mkdir({ where, attributes }: nfs.Mkdir3args, context: CallContext): Promise<nfs.Create3res> {
    const [user, directory] = await this.directoryAt(where, context, "EEXIST");
    const changes = { ...changesOf(attributes), size: undefined };
    const what = { type: "directory", mode: changes.mode ?? 0o700 } as const;
    return this.made(directory, await this.make(user, directory, where.name, what, changes));
  }

  async symlink({ where, data: target }: nfs.Symlink3args, context: CallContext): Promise<nfs.Create3res> {
    const [user, directory] = await this.directoryAt(where, context, "EEXIST");
    if (target.length >= PATH_MAX) throw fileError("ENAMETOOLONG");
    if (target === "" || target.includes("\0")) throw fileError("EINVAL");
    return this.made(
      directory,
      await this.make(user, directory, where.name, { type: "symlink", target }, {}),
    );
  }

  /** Rejects special files with EPERM, because Linux would print NFS3ERR_NOTSUPP as "Unknown error 524". */
  mknod(): never {
    throw fileError("EPERM");
  }

  remove(where: nfs.Diropargs3, context: CallContext): Promise<nfs.Wcc3res> {
    return this.unlink(where, context, false);
  }

  rmdir(where: nfs.Diropargs3, context: CallContext): Promise<nfs.Wcc3res> {
    return this.unlink(where, context, true);
  }

  async rename({ from, to }: nfs.Rename3args, context: CallContext): Promise<nfs.Rename3res> {
    const [user, source] = await this.directoryAt(from, context, "EINVAL");
    const [, target] = await this.directoryAt(to, context, "EINVAL");
    const file = await this.files.lookup(source, from.name);
    const replaced = await this.files.lookup(target, to.name).catch(ignoring("ENOENT"));
    requireRemovable(user, source, file);
    if (replaced !== undefined) requireRemovable(user, target, replaced);
    const isDirectory = file.type === "directory";
    if (isDirectory && source.id !== target.id && !(await may(this.files, user, file, WRITE)))
      throw fileError("EACCES");
    if (replaced !== undefined && isDirectory !== (replaced.type === "directory"))
      throw fileError(isDirectory ? "ENOTDIR" : "EISDIR");
    if (replaced?.id !== file.id) await this.writer.rename(source, from.name, target, to.name);
    return { status, wcc: await this.changed(source), toWcc: await this.changed(target) };
  }

  async link({ file: handle, where }: nfs.Link3args, context: CallContext): Promise<nfs.Link3res> {
    const [user, directory] = await this.directoryAt(where, context, "EEXIST");
    const file = await this.files.find(handle);
    if (file.type === "directory" || this.writer.link === undefined) throw fileError("EPERM");
    await requireLinkable(this.files, user, file);
    await this.checkSync(this.writer.link(file, directory, where.name));
    return { status, attributes: (await this.changed(file)).after, wcc: await this.changed(directory) };
  }

  /**
   * Awaits an operation, and changes the write verifier after a storage failure, so that clients resend their writes. A
   * failed sync can discard any client's uncommitted writes to the file, and the next sync then succeeds.
   */
  private async checkSync(operation: Promise<void>): Promise<void> {
    try {
      await operation;
    } catch (error) {
      if (STORAGE_FAILURES.has(statusOf(error))) this.verf = randomBytes(nfs.NFS3_VERFSIZE);
      throw error;
    }
  }

  private async requireSpace(user: User, file: FileInfo, bytes: number): Promise<void> {
    if (user.uid !== 0 && (await this.writer.needsReservedSpace?.(file, bytes))) throw fileError("ENOSPC");
  }

  /** Returns the caller and the directory, after checking that the caller may add or remove the name there. */
  private async directoryAt(
    { dir, name }: nfs.Diropargs3,
    context: CallContext,
    dotNameError: string,
  ): Promise<[User, FileInfo]> {
    const user = this.userOf(context);
    const directory = await this.files.find(dir);
    await requireDirectory(this.files, user, directory, WRITE | EXECUTE);
    requireName(name, dotNameError);
    return [user, directory];
  }

  /** Creates a file with the requested mode, regardless of the umask. The caller owns it if the server may chown it. */
  private async make(
    user: User,
    directory: FileInfo,
    name: string,
    what: NewFile,
    changes: FileChanges,
  ): Promise<FileInfo> {
    if (what.type !== "file") await this.requireSpace(user, directory, 1);
    const inherited = directory.mode & SET_GID;
    const owner = { uid: user.uid, gid: inherited ? directory.gid : user.gid };
    if (!Number.isSafeInteger(changes.size ?? 0)) throw fileError("EFBIG");
    const modeWithin = (mask: number): number | undefined =>
      "mode" in what
        ? modeFor(user, what.mode & mask, owner.gid) | (what.type === "directory" ? inherited : 0)
        : undefined;
    const wanted = { size: changes.size || undefined, atimeNs: changes.atimeNs, mtimeNs: changes.mtimeNs };
    // The file gets no set-user-ID or set-group-ID bit until it belongs to the caller.
    const unprivileged = "mode" in what ? { ...what, mode: what.mode & 0o777 } : what;
    let file = await this.writer.create(directory, name, unprivileged, {
      ...wanted,
      ...owner,
      mode: modeWithin(0o1777),
    });
    const { withheldMode = 0 } = file;
    file = (await this.apply(file, owner).catch(ignoring("EPERM", "EINVAL"))) ?? file;
    const isCallers = file.uid === owner.uid && file.gid === owner.gid;
    file = await this.apply(file, {
      ...wanted,
      mode: modeWithin((isCallers ? 0o7777 : 0o1777) & ~withheldMode),
    });
    // Fail now if the caller cannot write the new file. Clients assume that they can, and do not call ACCESS first.
    if (file.type === "file") await requireData(this.files, user, file, WRITE);
    if ("mode" in what && what.isModePending) this.pendingModes.add(file, withheldMode);
    return file;
  }

  /** Changes a file's attributes unless it has them already, and returns the result. */
  private async apply(file: FileInfo, changes: Omit<FileChanges, "isTouch">): Promise<FileInfo> {
    const names = Object.keys(changes) as (keyof typeof changes)[];
    if (names.every((name) => changes[name] === undefined || changes[name] === file[name])) return file;
    await this.writer.change(file, changes);
    return this.files.find(file.handle);
  }

  private async made(directory: FileInfo, file: FileInfo): Promise<nfs.Create3res> {
    return ok({ object: file.handle, attributes: attributesOf(file), wcc: await this.changed(directory) });
  }

  private async unlink(
    where: nfs.Diropargs3,
    context: CallContext,
    isDirectory: boolean,
  ): Promise<nfs.Wcc3res> {
    const [user, directory] = await this.directoryAt(where, context, "EINVAL");
    const file = await this.files.lookup(directory, where.name);
    if (isDirectory !== (file.type === "directory")) throw fileError(isDirectory ? "ENOTDIR" : "EISDIR");
    requireRemovable(user, directory, file);
    await this.writer.remove(directory, where.name, file);
    return { status, wcc: await this.changed(directory) };
  }

  /**
   * Returns a file's attributes before and after a change. It never rejects, because the change has already happened.
   */
  private async changed(before: FileInfo): Promise<nfs.WccData> {
    return wccOf(before, await this.files.find(before.handle).catch(() => undefined));
  }
}

/**
 * Encodes the verifier of an exclusive CREATE as file times, so that a retransmission is recognised even after a
 * restart. The client sets the real times afterwards.
 */
function verifierAsTimes(verf: Uint8Array): FileChanges {
  const view = new DataView(verf.buffer, verf.byteOffset);
  const timeAt = (at: number): bigint => nsOf({ seconds: view.getUint32(at) & 0x7fff_ffff, nseconds: 0 });
  return { atimeNs: timeAt(0), mtimeNs: timeAt(4) };
}
