import { constants } from "node:fs";
import { dirname } from "node:path";
import { errnoOf } from "../../base/system-error.ts";
import { EXECUTE, READ, WRITE } from "../checks.ts";
import { fileError } from "../file-system.ts";
import type { Identities } from "./identities.ts";
import type { PathFile } from "./inode.ts";
import { canRestoreMode } from "./owner-access.ts";
import type { Paths } from "./paths.ts";
import { BIGINT, ifGone, nativeOf, type PromisesFile, type PromisesFs } from "./promises-fs.ts";

const { O_RDONLY, O_WRONLY, O_NOFOLLOW, O_NONBLOCK, S_IRUSR } = constants;

/** Opens files with the permissions of the server's process, and predicts whether that will succeed. */
export class Opener {
  private readonly fs: PromisesFs;
  private readonly identities: Identities;
  private readonly paths: Paths;
  private readonly isReadOnly: boolean;

  constructor(fs: PromisesFs, identities: Identities, paths: Paths, isReadOnly: boolean) {
    this.fs = fs;
    this.identities = identities;
    this.paths = paths;
    this.isReadOnly = isReadOnly;
  }

  /**
   * Opens a file for one operation, and verifies that no other file has taken its place. The path is locked only until the
   * file is open, so a slow operation delays no other call.
   */
  using<Result>(
    file: PathFile,
    purpose: "read" | "write",
    use: (open: PromisesFile) => Promise<Result>,
  ): Promise<Result> {
    return this.paths.using(file, (current, release) => {
      const operation = (): Promise<Result> => this.whileOpen(current, purpose, release, use);
      // Use `pinned` if the operation may change the timestamp that identifies the file. Even a read can do so if the
      // server must first make the file readable, or if that timestamp is the change time of a virtual file system.
      const keepsStamp = purpose === "read" && this.identities.hasBirthTimes && current.mode & S_IRUSR;
      return keepsStamp ? operation() : this.identities.pinned(current, operation);
    });
  }

  private async whileOpen<Result>(
    file: PathFile,
    purpose: "read" | "write",
    onOpen: () => void,
    use: (open: PromisesFile) => Promise<Result>,
  ): Promise<Result> {
    const flags = (purpose === "read" ? O_RDONLY : O_WRONLY) | O_NOFOLLOW | O_NONBLOCK;
    const open = await this.fs.open(nativeOf(file.path), flags).catch(ifGone);
    await using opened = new AsyncDisposableStack();
    opened.defer(() => open?.close());
    try {
      if (open === undefined || !this.identities.confirm(file.inode, await open.stat(BIGINT), true))
        throw fileError("ESTALE");
      onOpen();
      return await use(open);
    } catch (error) {
      // memfs throws ERR_OUT_OF_RANGE for a file that is too large for a buffer. Report that as EFBIG.
      throw errnoOf(error) === "ERR_OUT_OF_RANGE" ? fileError("EFBIG") : error;
    }
  }

  /**
   * Returns the permissions in `wanted` that the server's process has on a file (see `FileSystem.allowedAccess`). It
   * does not open the file as a test, because overlayfs would then copy it to the upper layer.
   */
  async allowedAccess(file: PathFile, wanted: number): Promise<number> {
    if (file.type !== "file" && file.type !== "directory") return wanted;
    return await this.paths.using(file, async (current) => {
      if (await this.allows(current, wanted)) return wanted;
      let allowed = 0;
      for (const permission of [READ, WRITE, EXECUTE])
        if (wanted & permission && (await this.allows(current, permission))) allowed |= permission;
      return allowed;
    });
  }

  private async allows(
    { type, path, mode, uid, gid, inode }: PathFile,
    permissions: number,
  ): Promise<boolean> {
    // To let a client execute a file, the server needs only read permission on it.
    const needed = type === "file" && permissions & EXECUTE ? (permissions & ~EXECUTE) | READ : permissions;
    const refusal = await this.refusalOf(path, needed);
    const canBeAdded = needed === READ || needed === (type === "file" ? WRITE : EXECUTE);
    if (refusal !== "EACCES" || !canBeAdded || this.isReadOnly) return refusal === undefined;
    // Despite EACCES, the server can access a file that it owns, because `OwnerAccess` briefly adds the permission.
    const isOwn = inode.owner !== undefined || (uid === process.geteuid?.() && canRestoreMode(mode, gid));
    return isOwn && !(mode & (needed << 6)) && (await this.refusalOf(dirname(path), WRITE)) !== "EROFS";
  }

  private async refusalOf(path: string, permissions: number): Promise<string | undefined> {
    try {
      await this.fs.access?.(nativeOf(path), permissions);
      return undefined;
    } catch (error) {
      const code = errnoOf(error);
      if (code === "ENOSYS" || code === "ENOTSUP") return undefined;
      if (code === "EACCES" || code === "EPERM" || code === "EROFS" || code === "ETXTBSY") return code;
      throw code === "ENOENT" ? fileError("ESTALE") : error;
    }
  }
}
