import { constants } from "node:fs";
import { dirname } from "node:path";
import { errnoOf } from "../../base/system-error.ts";
import { EXECUTE, READ, WRITE } from "../checks.ts";
import { fileError } from "../file-system.ts";
import type { Identities } from "./identities.ts";
import type { PathFile } from "./inodes.ts";
import { BIGINT, ifGone, nativeOf, type PromisesFile, type PromisesFs } from "./promises-fs.ts";

const { O_RDONLY, O_WRONLY, O_NOFOLLOW, O_NONBLOCK } = constants;

type Purpose = "read" | "write" | "sync";

/**
 * `ownerBit` is the permission that the server grants itself briefly if it owns a file but cannot open it. For
 * example, git and cp create read-only files and then write them. Reads never do this, because they can run
 * concurrently with a change of the mode.
 */
const PURPOSES: Readonly<Record<Purpose, { flags: number; ownerBit: number }>> = {
  read: { flags: O_RDONLY, ownerBit: 0 },
  write: { flags: O_WRONLY, ownerBit: 0o200 },
  sync: { flags: O_RDONLY, ownerBit: 0o400 },
};

/** Opens files with the permissions of the server's process, and predicts whether that will succeed. */
export class Opener {
  private readonly fs: PromisesFs;
  private readonly identities: Identities;

  constructor(fs: PromisesFs, identities: Identities) {
    this.fs = fs;
    this.identities = identities;
  }

  /** Opens a file for one operation, and verifies that no other file has taken its place. */
  using<Result>(
    file: PathFile,
    purpose: Purpose,
    use: (open: PromisesFile) => Promise<Result>,
  ): Promise<Result> {
    const operation = async (): Promise<Result> => {
      const open = await this.open(file, purpose).catch(ifGone);
      try {
        if (open === undefined || !this.identities.confirm(file.inode, await open.stat(BIGINT), true))
          throw fileError("ESTALE");
        return await use(open);
      } catch (error) {
        // This is how memfs rejects a file that is too large for a buffer.
        throw errnoOf(error) === "ERR_OUT_OF_RANGE" ? fileError("EFBIG") : error;
      } finally {
        await open?.close();
      }
    };
    // Reading never affects a birth time, but a virtual file system may update the change time.
    const keepsStamp = purpose === "read" && this.identities.hasBirthTimes;
    return keepsStamp ? operation() : this.identities.pinned(file, operation);
  }

  /** Implements `FileSystem.allowedAccess`. Opening the file as a test would make overlayfs copy it. */
  async allowedAccess(file: PathFile, wanted: number): Promise<number> {
    if (file.type !== "file" && file.type !== "directory") return wanted;
    if (await this.allows(file, wanted)) return wanted;
    let allowed = 0;
    for (const permission of [READ, WRITE, EXECUTE])
      if (wanted & permission && (await this.allows(file, permission))) allowed |= permission;
    return allowed;
  }

  private async allows({ type, path, mode, uid, inode }: PathFile, permissions: number): Promise<boolean> {
    // A client executes a file by reading it.
    const needed = type === "file" && permissions & EXECUTE ? (permissions & ~EXECUTE) | READ : permissions;
    const refusal = await this.refusalOf(path, needed);
    if (refusal !== "EACCES" || type !== "file" || needed !== WRITE) return refusal === undefined;
    const isOwn = inode.owner !== undefined || uid === process.geteuid?.();
    return (
      isOwn && !(mode & PURPOSES.write.ownerBit) && (await this.refusalOf(dirname(path), WRITE)) !== "EROFS"
    );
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

  private async open(file: PathFile, purpose: Purpose): Promise<PromisesFile> {
    const { flags, ownerBit } = PURPOSES[purpose];
    const path = nativeOf(file.path);
    const open = (): Promise<PromisesFile> => this.fs.open(path, flags | O_NOFOLLOW | O_NONBLOCK);
    try {
      return await open();
    } catch (error) {
      if (errnoOf(error) !== "EACCES" || ownerBit === 0) throw error;
      const stats = await this.fs.lstat(path, BIGINT);
      const mode = Number(stats.mode) & 0o7777;
      if (mode & ownerBit || !this.identities.confirm(file.inode, stats, true)) throw error;
      await this.fs.chmod(path, mode | ownerBit).catch(() => Promise.reject(error));
      return open().finally(() => this.fs.chmod(path, mode));
    }
  }
}
