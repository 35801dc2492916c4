/** The write operations of the adapter. Every change is synced before it is acknowledged (RFC 1813 §4.7). */
import { constants } from "node:fs";
import { errnoOf } from "../../base/system-error.ts";
import { SET_GID, SET_UID } from "../checks.ts";
import { type FileChanges, type FileWriter, fileError, type NewFile } from "../file-system.ts";
import { ignoring } from "../status.ts";
import type { Acls } from "./acls.ts";
import type { Identities } from "./identities.ts";
import type { Owner } from "./inode.ts";
import { type Inodes, type PathFile, pathIn } from "./inodes.ts";
import { runOnFile } from "./local-programs.ts";
import type { Opener } from "./opener.ts";
import { canRestoreMode, type OwnerAccess } from "./owner-access.ts";
import { BIGINT, ifGone, nativeOf, type PromisesFs } from "./promises-fs.ts";
import { secondsOf } from "./stats.ts";

export interface Volume {
  readonly fs: PromisesFs;
  readonly identities: Identities;
  readonly inodes: Inodes;
  readonly opener: Opener;
  readonly ownerAccess: OwnerAccess;
  readonly acls: Acls | undefined;
  /** Whether other programs can reach the files by their paths. */
  readonly isLocal: boolean;
  readonly shouldSync: boolean;
}

const { O_WRONLY, O_CREAT, O_EXCL } = constants;
/**
 * The largest hole that a call may add to an in-memory file. memfs fills holes with zeros, which could exhaust memory.
 */
const HOLE_MAX_BYTES = 256 * 1024 * 1024;
/**
 * Recent versions of libuv read an infinite time as "now", which needs only write permission. Node.js accepts that
 * value only as a string.
 */
const UTIME_NOW = "Infinity" as unknown as number;
/** A `catch` handler that ignores the errors from platforms and file systems that cannot sync a directory. */
const ifUnsupported = ignoring("EINVAL", "EISDIR", "EPERM", "ENOTSUP", "ENOSYS");

export function writerOf(volume: Volume): FileWriter<PathFile> {
  const { fs, identities, inodes, opener, shouldSync } = volume;
  const link = async (file: PathFile, directory: PathFile, name: string): Promise<void> => {
    await requireStableLinks(volume, file);
    await identities.pinned(file, () => fs.link!(nativeOf(file.path), nativeOf(pathIn(directory, name))));
    await syncMetadata(volume, await inodes.lookup(directory, name), directory);
  };
  return {
    create: (directory, name, what, attributes = {}) => create(volume, directory, name, what, attributes),
    write: (file, offset, data, isDurable) =>
      opener.using(file, "write", async (open) => {
        requireRoom(file, offset);
        for (let done = 0; done < data.length; )
          done += (await open.write(data, done, data.length - done, offset + done)).bytesWritten;
        if (isDurable && shouldSync) await open.sync?.();
      }),
    async sync(file) {
      if (shouldSync) await opener.using(file, "write", async (open) => open.sync?.());
    },
    async change(file, changes) {
      await requireStableLinks(volume, file);
      await identities.pinned(file, () => setAttributes(volume, file, changes));
      await syncMetadata(volume, file);
    },
    async remove(directory, _name, file) {
      const path = nativeOf(file.path);
      await identities.pinned(file, () => (file.type === "directory" ? fs.rmdir(path) : fs.unlink(path)));
      inodes.unlinked(file);
      await syncMetadata(volume, directory);
    },
    rename: (from, name, to, newName) => rename(volume, from, name, to, newName),
    ...(fs.link && { link }),
  };
}

/**
 * Throws ESTALE if changing a file would separate it from its other hard links. overlayfs does that when it copies a
 * file up from a lower layer. A handle does not identify one link, so the change could reach the wrong file. To find
 * out, this function triggers the copy without changing the file.
 */
async function requireStableLinks({ fs, identities }: Volume, file: PathFile): Promise<void> {
  if (!file.inode.hasHardLinks) return;
  const path = nativeOf(file.path);
  if (!identities.mayBeOverlay(await fs.lstat(path, BIGINT))) return;
  await identities.pinned(file, async () => {
    // Make overlayfs copy the file up, with a chmod that changes nothing. chown is only the fallback, because it clears
    // the set-user-ID bit even if the owner stays the same.
    const isCopied =
      file.type !== "symlink" && (await fs.chmod(path, file.mode).then(() => true, ignoring("EPERM")));
    if (!isCopied) await fs.lchown(path, -1, -1);
    if (identities.idOf(await fs.lstat(path, BIGINT)) !== file.id) throw fileError("ESTALE");
  });
}

async function create(
  volume: Volume,
  directory: PathFile,
  name: string,
  what: NewFile,
  attributes: FileChanges,
): Promise<PathFile> {
  const { fs, identities, inodes } = volume;
  const path = nativeOf(pathIn(directory, name));
  if (what.type === "symlink") await fs.symlink(nativeOf(what.target), path);
  else if (what.type === "directory") await makeDirectory(volume, directory, name, what.mode);
  else await (await fs.open(path, O_WRONLY | O_CREAT | O_EXCL, what.mode | 0o200)).close();
  const file = await inodes.lookup(directory, name, true);
  const { uid = file.uid, gid = file.gid, mode: wantedMode, ...others } = attributes;
  // The server restores the permissions that its umask has removed, but not those that a default ACL has removed.
  const removed = "mode" in what ? what.mode & ~file.mode & 0o777 : 0;
  const withheldMode = removed !== 0 && (await volume.acls?.mayHaveAcl(directory)) ? removed : 0;
  const mode = wantedMode === undefined ? undefined : wantedMode & ~withheldMode;
  await identities.pinned(file, async () => {
    if (uid !== file.uid || gid !== file.gid) {
      const isStored = await setOwner(volume, file, { uid, gid }).then(
        () => true,
        ignoring("EPERM", "EINVAL"),
      );
      // If chown failed, as it does without root, record the owner in memory so that the creator can use the file.
      if (!isStored) inodes.setOwner(file, { uid, gid });
    }
    await setAttributes(volume, file, { ...others, mode: mode === file.mode ? undefined : mode });
  });
  await syncMetadata(volume, file, directory);
  return { ...(await inodes.find(file.handle)), withheldMode };
}

/**
 * Creates a directory. Outside the parent's group, the chmod that undoes the server's umask would clear an inherited
 * set-group-ID bit. In that case, a child process creates the directory again, because all threads of this process
 * share one umask.
 */
async function makeDirectory(
  { fs, acls }: Volume,
  parent: PathFile,
  name: string,
  mode: number,
): Promise<void> {
  const path = nativeOf(pathIn(parent, name));
  await fs.mkdir(path, mode);
  if (acls === undefined || process.geteuid!() === 0 || canRestoreMode(parent.mode, parent.gid)) return;
  const isNarrowed = (mode & ~Number((await fs.lstat(path, BIGINT)).mode)) !== 0;
  // Keep the directory as it is if the umask removed no permission, if a default ACL may have set its mode, or if its
  // name is not UTF-8 and so cannot be passed to a child process.
  if (!isNarrowed || nativeOf(name) !== name || (await acls.mayHaveAcl(parent))) return;
  await fs.rmdir(path);
  const args = ["-c", 'umask "$1" && exec mkdir "$3/$2"', "sh", (~mode & 0o777).toString(8), name];
  const output = await runOnFile(parent.path, "sh", args).catch(ignoring("EACCES"));
  if (output === undefined) await fs.mkdir(path, mode);
}

async function rename(
  volume: Volume,
  from: PathFile,
  name: string,
  to: PathFile,
  newName: string,
): Promise<void> {
  const { fs, identities, inodes } = volume;
  const file = await inodes.lookup(from, name);
  const replaced = await inodes.lookup(to, newName).catch(ifGone);
  // Reject moving a directory into itself, because memfs does not check for that.
  if (`${to.path}/`.startsWith(`${file.path}/`)) throw fileError("EINVAL");
  const newPath = pathIn(to, newName);
  const move = (): Promise<void> =>
    identities.pinned(file, () => fs.rename(nativeOf(file.path), nativeOf(newPath)), newPath);
  await (replaced === undefined ? move() : identities.pinned(replaced, move));
  if (replaced !== undefined) inodes.unlinked(replaced);
  await inodes.lookup(to, newName).catch(ifGone);
  await syncMetadata(volume, ...(from.id === to.id ? [to] : [to, from]));
}

async function setAttributes(volume: Volume, file: PathFile, changes: FileChanges): Promise<void> {
  const { fs, inodes, opener } = volume;
  const { size, uid = file.uid, gid = file.gid, mode, atimeNs, mtimeNs } = changes;
  const path = nativeOf(file.path);
  requireRoom(file, size ?? 0);
  // Detect a file on disk whose owner is recorded only in memory. Such a file really belongs to the server's user.
  const hasVirtualOwner = file.inode.owner !== undefined && !file.isInMemory;
  const keepsOwner = uid === file.uid && gid === file.gid;
  if ((changes.uid ?? changes.gid) !== undefined && !(hasVirtualOwner && keepsOwner))
    await setOwner(volume, file, { uid, gid });
  if (size !== undefined) await opener.using(file, "write", (open) => open.truncate(size));
  const current = size === undefined ? file : await inodes.find(file.handle);
  // Skip chmod if truncating has already produced the requested mode by clearing the set-user-ID bit. The server may
  // lack the permission to chmod the file.
  const hasMode = size !== undefined && current.mode === mode;
  // Skip symbolic links: chmod would change the link's target, and the link's own mode has no effect.
  if (mode !== undefined && !hasMode && file.type !== "symlink")
    await fs.chmod(path, hasVirtualOwner && file.type === "file" ? mode & ~(SET_UID | SET_GID) : mode);
  if ((atimeNs ?? mtimeNs) === undefined) return;
  // For "now", let the kernel choose the time. Its clock for file times lags behind Date.now(), so with an explicit
  // time, a file that is written later could seem older.
  if (
    changes.isTouch &&
    volume.isLocal &&
    process.platform === "linux" &&
    (await setTimesToNow(fs, file.path))
  )
    return;
  try {
    await fs.lutimes(path, secondsOf(atimeNs ?? current.atimeNs), secondsOf(mtimeNs ?? current.mtimeNs));
  } catch (error) {
    if (errnoOf(error) !== "EPERM") throw error;
    // Ignore EPERM after a truncation. Clients ask for the current time then, which truncating has already set.
    if (size !== undefined) return;
    if (!changes.isTouch || !(await touch(volume, file))) throw error;
  }
}

/** Sets both times to now, which needs only write permission. Returns whether it has succeeded. */
async function touch({ fs, ownerAccess, isLocal }: Volume, { path }: PathFile): Promise<boolean> {
  if (await setTimesToNow(fs, path)) return true;
  return isLocal && (await ownerAccess.run([path], () => runOnFile(path, "touch", []))) !== undefined;
}

async function setTimesToNow(fs: PromisesFs, path: string): Promise<boolean> {
  try {
    await fs.lutimes(nativeOf(path), UTIME_NOW, UTIME_NOW);
    return true;
  } catch {
    return false;
  }
}

async function setOwner({ fs, inodes }: Volume, file: PathFile, owner: Owner): Promise<void> {
  const path = nativeOf(file.path);
  // If the user or group is recorded only in memory and does not change, pass the value on disk to chown. The server
  // may lack the permission to store the recorded value.
  const recorded = file.isInMemory ? undefined : file.inode.owner;
  const stored = recorded === undefined ? owner : await fs.lstat(path, BIGINT);
  const uid = owner.uid === recorded?.uid ? Number(stored.uid) : owner.uid;
  const gid = owner.gid === recorded?.gid ? Number(stored.gid) : owner.gid;
  await fs.lchown(path, uid, gid);
  inodes.setOwner(file, file.isInMemory || uid !== owner.uid || gid !== owner.gid ? owner : undefined);
}

function requireRoom(file: PathFile, offset: number): void {
  if (file.isInMemory && offset - file.size > HOLE_MAX_BYTES) throw fileError("EFBIG");
}

/** Makes the attributes of files and the entries of directories durable. */
async function syncMetadata(volume: Volume, ...files: readonly PathFile[]): Promise<void> {
  if (!volume.shouldSync) return;
  for (const file of files.filter(({ isInMemory }) => !isInMemory))
    await syncFileOrParent(volume, file).catch((cause) => {
      // Drop the error code, so that the client gets EIO. Other statuses would imply that nothing has changed, or make
      // the client repeat the change.
      throw new Error(`cannot sync ${file.path}: ${cause.message}`, { cause });
    });
}

/** Syncs a file, or its parent directory if the file cannot be opened, as with a symbolic link. */
async function syncFileOrParent(volume: Volume, file: PathFile): Promise<void> {
  if (file.type === "file" || file.type === "directory") {
    let isOpened = false;
    const syncing = volume.opener.using(file, "read", async (open) => {
      isOpened = true;
      await open.sync?.();
    });
    try {
      return await syncing.catch(ifUnsupported);
    } catch (error) {
      const code = errnoOf(error);
      const isLeased = code === "EAGAIN" && !isOpened;
      if (!isLeased && code !== "EACCES" && code !== "ESTALE") throw error;
    }
  }
  const parent = await volume.inodes.parent(file);
  if (parent.id !== file.id) await syncFileOrParent(volume, parent);
}
