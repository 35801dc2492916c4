/**
 * The write operations of the adapter. Every change is synced before it is acknowledged (RFC 1813 §4.7).
 *
 * Tested in `test/nfs/durability.test.ts` and `test/nfs/server.test.ts`.
 */
import { constants } from "node:fs";
import { errnoOf } from "../../base/system-error.ts";
import { SET_GID, SET_UID } from "../checks.ts";
import { type FileChanges, type FileWriter, fileError, type NewFile, type Space } from "../file-system.ts";
import { ignoring } from "../status.ts";
import type { Acls } from "./acls.ts";
import type { Identities } from "./identities.ts";
import { modeOf, type Owner, type PathFile, pathIn } from "./inode.ts";
import type { InodeTable } from "./inode-table.ts";
import type { Inodes } from "./inodes.ts";
import { runOnFile } from "./local-programs.ts";
import type { Opener } from "./opener.ts";
import { canRestoreMode, type OwnerAccess } from "./owner-access.ts";
import { contains } from "./path-locks.ts";
import type { Paths } from "./paths.ts";
import { BIGINT, ifGone, nativeOf, type Path, type PromisesFs } from "./promises-fs.ts";
import { secondsOf } from "./stats.ts";

export interface Volume {
  readonly fs: PromisesFs;
  readonly identities: Identities;
  readonly inodes: Inodes;
  readonly table: InodeTable;
  readonly paths: Paths;
  readonly opener: Opener;
  readonly ownerAccess: OwnerAccess;
  readonly acls: Acls | undefined;
  /** Whether other programs can reach the files by their paths. */
  readonly isLocal: boolean;
  readonly shouldSync: (file: PathFile) => boolean;
  readonly space: ((file: PathFile) => Promise<Space>) | undefined;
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

/**
 * Creates the adapter's writer, which allows overlap only as long as it is unmodified. A program's own operations may
 * rely on running alone, so a copy does not inherit the property.
 */
export function writerOf(volume: Volume): FileWriter<PathFile> {
  const operations = operationsOf(volume);
  return Object.defineProperty({ ...operations }, "allowsOverlap", {
    enumerable: false,
    get() {
      return Object.entries(operations).every(([name, operation]) => this[name] === operation);
    },
  });
}

function operationsOf(volume: Volume): FileWriter<PathFile> {
  const { fs, opener, shouldSync } = volume;
  return {
    create: (directory, name, what, attributes = {}) => create(volume, directory, name, what, attributes),
    write: (file, offset, data, isDurable) =>
      opener.using(file, "write", async (open) => {
        requireRoom(file, offset);
        for (let done = 0; done < data.length;)
          done += (await open.write(data, done, data.length - done, offset + done)).bytesWritten;
        if (isDurable && shouldSync(file)) await open.sync?.();
      }),
    async sync(file) {
      if (shouldSync(file)) await opener.using(file, "write", async (open) => open.sync?.());
    },
    async change(file, changes) {
      await requireStableLinks(volume, file);
      await setAttributes(volume, file, changes);
      await syncMetadata(volume, file);
    },
    async needsReservedSpace(file, bytes) {
      // Without root, the kernel keeps the server out of the reserve.
      if (!volume.isLocal || process.geteuid?.() !== 0) return false;
      const space = await volume.space?.(file).catch(() => undefined);
      return space !== undefined && space.reservedBytes !== 0 && space.freeBytes < bytes;
    },
    remove: (directory, name) => remove(volume, directory, name),
    rename: (from, name, to, newName) => rename(volume, from, name, to, newName),
    ...(fs.link && { link: (file, directory, name) => link(volume, file, directory, name) }),
  };
}

/** Runs an operation that changes a file through its path. */
function modify(
  { identities, paths }: Volume,
  file: PathFile,
  operation: (current: PathFile) => Promise<unknown>,
): Promise<unknown> {
  return paths.using(file, (current) => identities.pinned(current, () => operation(current)));
}

/**
 * Throws ESTALE if changing a file would separate it from its other hard links. overlayfs does that when it copies a
 * file up from a lower layer. A handle does not identify one link, so the change could reach the wrong file. To find
 * out, this function triggers the copy without changing the file.
 */
async function requireStableLinks(volume: Volume, file: PathFile): Promise<void> {
  const { fs, identities, paths } = volume;
  if (!file.inode.hasHardLinks) return;
  if (!identities.mayBeOverlay(await paths.using(file, ({ path }) => fs.lstat(nativeOf(path), BIGINT))))
    return;
  await modify(volume, file, async (current) => {
    const path = nativeOf(current.path);
    // Make overlayfs copy the file up, with a chmod that changes nothing. chown is only the fallback, because it clears
    // the set-user-ID bit even if the owner stays the same.
    const isCopied =
      file.type !== "symlink" &&
      (await storeMode(fs, current, file.mode).then(() => true, ignoring("EPERM")));
    if (!isCopied) await fs.lchown(path, -1, -1);
    if (identities.idOf(await fs.lstat(path, BIGINT)) !== file.inode.id) throw fileError("ESTALE");
  });
}

async function create(
  volume: Volume,
  directory: PathFile,
  name: string,
  what: NewFile,
  attributes: FileChanges,
): Promise<PathFile> {
  const { inodes, acls } = volume;
  const isModePending = "mode" in what && what.isModePending;
  const withheldLater = isModePending ? await acls?.withheldModeIn(directory) : undefined;
  const file = await (what.type === "directory"
    ? makeDirectory(volume, directory, name, what.mode)
    : makeEntry(volume, directory, name, (path) => makeFile(volume, path, what)));
  const { uid = file.uid, gid = file.gid, mode: wantedMode, ...others } = attributes;
  // The server restores the permissions that its umask has removed, but not those that a default ACL has removed.
  const removed = "mode" in what ? what.mode & ~file.mode & 0o777 : 0;
  const withheldNow = removed !== 0 && (await acls?.mayHaveDefaultAcl(directory)) ? removed : 0;
  const withheldMode = withheldNow | (withheldLater ?? 0);
  const mode = wantedMode === undefined ? undefined : wantedMode & ~withheldMode;
  const changes = { ...others, mode: mode === file.mode ? undefined : mode };
  const needsOwner = uid !== file.uid || gid !== file.gid;
  const needsChanges = Object.values(changes).some((value) => value !== undefined);
  if (needsOwner) {
    const isStored = await setOwner(volume, file, { uid, gid }).then(() => true, ignoring("EPERM", "EINVAL"));
    // If chown failed, as it does without root, record the owner in memory so that the creator can use the file.
    if (!isStored) await recordOwner(volume, file, { uid, gid });
  }
  if (needsChanges) await setAttributes(volume, file, changes);
  await syncMetadata(volume, file, directory);
  // Without root, the sync may have had to change the mode, and with it the change time.
  const isCurrent = !needsOwner && !needsChanges && (file.mode & constants.S_IRUSR) !== 0;
  const created = isCurrent ? file : await inodes.find(file.handle);
  return withheldMode === 0 ? created : { ...created, withheldMode };
}

/** Calls `make` with the path of a new entry and of its directory, and returns the new file. */
function makeEntry(
  { inodes, paths }: Volume,
  directory: PathFile,
  name: string,
  make: (path: Path, directoryPath: string) => Promise<unknown>,
): Promise<PathFile> {
  return paths.locking("use", [{ file: directory, name }], async ([current]) => {
    await make(nativeOf(pathIn(current!, name)), current!.path);
    return inodes.lookup(current!, name, true);
  });
}

async function makeFile({ fs }: Volume, path: Path, what: NewFile): Promise<void> {
  if (what.type === "symlink") await fs.symlink(nativeOf(what.target), path);
  else await (await fs.open(path, O_WRONLY | O_CREAT | O_EXCL, what.mode | 0o200)).close();
}

/**
 * Creates a directory. Outside the parent's group, the chmod that undoes the server's umask would clear an inherited
 * set-group-ID bit. In that case, a child process creates the directory again, because all threads of this process
 * share one umask.
 */
async function makeDirectory(
  volume: Volume,
  parent: PathFile,
  name: string,
  mode: number,
): Promise<PathFile> {
  const { fs, acls } = volume;
  // The directory is kept as it is if a default ACL may have set its mode, or if its name is not UTF-8 and so cannot be
  // passed to a child process.
  const needsExactMode =
    acls !== undefined &&
    process.geteuid!() !== 0 &&
    !canRestoreMode(parent.mode, parent.gid) &&
    typeof nativeOf(name) === "string" &&
    !(await acls.mayHaveDefaultAcl(parent));
  return makeEntry(volume, parent, name, async (path, parentPath) => {
    await fs.mkdir(path, mode);
    if (!needsExactMode || (mode & ~Number((await fs.lstat(path, BIGINT)).mode)) === 0) return;
    await fs.rmdir(path);
    const args = ["-c", 'umask "$1" && exec mkdir "$3/$2"', "sh", (~mode & 0o777).toString(8), name];
    if (!(await runOnFile(parentPath, "sh", args).catch(ignoring("EACCES")))) await fs.mkdir(path, mode);
  });
}

async function link(volume: Volume, file: PathFile, directory: PathFile, name: string): Promise<void> {
  const { fs, identities, inodes, paths } = volume;
  await requireStableLinks(volume, file);
  const linked = await paths.locking(
    "use",
    [{ file }, { file: directory, name }],
    async ([source, parent]) => {
      await identities.pinned(source!, () =>
        fs.link!(nativeOf(source!.path), nativeOf(pathIn(parent!, name))),
      );
      return inodes.lookup(parent!, name);
    },
  );
  await syncMetadata(volume, linked, directory);
}

async function remove(volume: Volume, directory: PathFile, name: string): Promise<void> {
  const { fs, identities, inodes, paths, table } = volume;
  await paths.locking("change", [{ file: directory, name }], async ([parent]) => {
    const file = await inodes.lookup(parent!, name);
    const path = nativeOf(file.path);
    await identities.pinned(file, () => (file.type === "directory" ? fs.rmdir(path) : fs.unlink(path)));
    table.unlinked(file);
  });
  await syncMetadata(volume, directory);
}

async function rename(
  volume: Volume,
  from: PathFile,
  name: string,
  to: PathFile,
  newName: string,
): Promise<void> {
  const { fs, identities, inodes, paths, table } = volume;
  const entries = [
    { file: from, name },
    { file: to, name: newName },
  ];
  await paths.locking("change", entries, async ([source, target]) => {
    const file = await inodes.lookup(source!, name);
    const replaced = await inodes.lookup(target!, newName).catch(ifGone);
    // Reject moving a directory into itself, because memfs does not check for that.
    if (contains(file.path, target!.path)) throw fileError("EINVAL");
    const newPath = pathIn(target!, newName);
    const move = (): Promise<void> =>
      identities.pinned(file, () => fs.rename(nativeOf(file.path), nativeOf(newPath)), newPath);
    await (replaced === undefined ? move() : identities.pinned(replaced, move));
    if (replaced !== undefined) table.unlinked(replaced);
    await inodes.lookup(target!, newName).catch(ifGone);
  });
  await syncMetadata(volume, ...(from.id === to.id ? [to] : [to, from]));
}

async function setAttributes(volume: Volume, file: PathFile, changes: FileChanges): Promise<void> {
  const { fs, inodes, opener } = volume;
  const { size, uid = file.uid, gid = file.gid, mode, atimeNs, mtimeNs } = changes;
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
  if (mode !== undefined && !hasMode && file.type !== "symlink") {
    const stored = hasVirtualOwner && file.type === "file" ? mode & ~(SET_UID | SET_GID) : mode;
    await modify(volume, current, (one) => storeMode(fs, one, stored));
  }
  if ((atimeNs ?? mtimeNs) !== undefined)
    await modify(volume, current, (one) => setTimes(volume, one, changes));
}

async function setTimes(volume: Volume, file: PathFile, changes: FileChanges): Promise<void> {
  const { fs } = volume;
  const { size, atimeNs = file.atimeNs, mtimeNs = file.mtimeNs } = changes;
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
    await fs.lutimes(nativeOf(file.path), secondsOf(atimeNs), secondsOf(mtimeNs));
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
  return isLocal && ownerAccess.run([path], () => runOnFile(path, "touch", []));
}

async function setTimesToNow(fs: PromisesFs, path: string): Promise<boolean> {
  try {
    await fs.lutimes(nativeOf(path), UTIME_NOW, UTIME_NOW);
    return true;
  } catch {
    return false;
  }
}

function setOwner(volume: Volume, file: PathFile, owner: Owner): Promise<unknown> {
  return modify(volume, file, (current) => storeOwner(volume, current, owner));
}

async function storeOwner({ fs, table }: Volume, file: PathFile, owner: Owner): Promise<void> {
  const path = nativeOf(file.path);
  // If the user or group is recorded only in memory and does not change, pass the value on disk to chown. The server
  // may lack the permission to store the recorded value.
  const recorded = file.isInMemory ? undefined : file.inode.owner;
  const stored = recorded === undefined ? owner : await fs.lstat(path, BIGINT);
  const uid = owner.uid === recorded?.uid ? Number(stored.uid) : owner.uid;
  const gid = owner.gid === recorded?.gid ? Number(stored.gid) : owner.gid;
  await fs.lchown(path, uid, gid);
  table.setOwner(file, file.isInMemory || uid !== owner.uid || gid !== owner.gid ? owner : undefined);
  if (file.inode.groupMode !== undefined)
    await storeMode(fs, file, modeOf(file.inode, await fs.lstat(path, BIGINT)));
}

async function recordOwner(volume: Volume, file: PathFile, owner: Owner): Promise<void> {
  volume.table.setOwner(file, owner);
  if (owner.gid === file.gid || file.type === "symlink" || groupOnlyBitsOf(file.mode) === 0) return;
  await modify(volume, file, (current) => storeMode(volume.fs, current, file.mode)).catch(ignoring("EPERM"));
}

/**
 * Changes a file's mode. If its group is recorded only in memory, so are that group's permissions. On disk, they would
 * apply to the server's group.
 */
async function storeMode(fs: PromisesFs, file: PathFile, mode: number): Promise<void> {
  const path = nativeOf(file.path);
  const recorded = file.isInMemory ? undefined : file.inode.owner;
  const isGroupStored = recorded === undefined || recorded.gid === Number((await fs.lstat(path, BIGINT)).gid);
  const bits = isGroupStored ? 0 : groupOnlyBitsOf(mode);
  await fs.chmod(path, mode & ~bits);
  file.inode.groupMode = bits === 0 ? undefined : { bits, storedMode: mode & ~bits & 0o777 };
}

/** Returns the permissions that the group has and other users lack. */
function groupOnlyBitsOf(mode: number): number {
  return mode & ~(mode << 3) & constants.S_IRWXG;
}

function requireRoom(file: PathFile, offset: number): void {
  if (file.isInMemory && offset - file.size > HOLE_MAX_BYTES) throw fileError("EFBIG");
}

/**
 * Makes the attributes of files and the entries of directories durable. The syncs run concurrently, so that a journalling
 * file system needs only one commit.
 */
async function syncMetadata(volume: Volume, ...files: readonly PathFile[]): Promise<void> {
  const sync = (file: PathFile): Promise<void> =>
    syncFileOrParent(volume, file).catch((cause) => {
      // Drop the error code, so that the client gets EIO. Other statuses would imply that nothing has changed, or make
      // the client repeat the change.
      throw new Error(`cannot sync ${file.path}: ${cause.message}`, { cause });
    });
  await Promise.all(files.filter((file) => !file.isInMemory && volume.shouldSync(file)).map(sync));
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
  // Another call may have removed the parent too. That call syncs the removal.
  const parent = await volume.inodes.parent(file).catch(ignoring("ESTALE"));
  if (parent !== undefined && parent.inode !== file.inode) await syncFileOrParent(volume, parent);
}
