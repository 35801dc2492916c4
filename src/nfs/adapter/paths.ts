import { fileError } from "../file-system.ts";
import { type PathFile, pathIn } from "./inode.ts";
import type { Inodes } from "./inodes.ts";
import type { LockKind, PathLocks } from "./path-locks.ts";

/** A file, or the entry `name` in a directory. */
export interface Target {
  readonly file: PathFile;
  readonly name?: string;
}

/**
 * Gives operations paths that stay valid while they run. Between the lookup of a file and its use, another call may
 * have renamed the file, or have put a symbolic link in the place of one of its directories.
 */
export class Paths {
  private readonly inodes: Inodes;
  private readonly locks: PathLocks;

  constructor(inodes: Inodes, locks: PathLocks) {
    this.inodes = inodes;
    this.locks = locks;
  }

  /**
   * Locks the targets, and calls `work` with their files as they are now.
   * @param work  must not call this class or `Inodes.find` until it has called `release`
   * @throws `ESTALE` if a file no longer exists
   */
  locking<Result>(
    kind: LockKind,
    targets: readonly Target[],
    work: (files: readonly PathFile[], release: () => void) => Promise<Result>,
  ): Promise<Result> {
    const paths = targets.map(({ file, name }) => (name === undefined ? file.path : pathIn(file, name)));
    const files = targets.map(({ file }) => file);
    return this.locks.run(kind, paths, (release) => {
      if (!files.some((file) => this.hasMoved(file))) return work(files, release);
      release();
      return Promise.all(targets.map((target) => this.refreshed(target))).then((current) =>
        this.locking(kind, current, work),
      );
    });
  }

  /** Like {@link locking}, for the use of one file. */
  using<Result>(
    file: PathFile,
    work: (current: PathFile, release: () => void) => Promise<Result>,
  ): Promise<Result> {
    return this.locking("use", [{ file }], (files, release) => work(files[0]!, release));
  }

  lookup(directory: PathFile, name: string): Promise<PathFile> {
    return this.locking("use", [{ file: directory, name }], (files) => this.inodes.lookup(files[0]!, name));
  }

  /**
   * Throws EAGAIN, so that the client retries, if another process has moved the directory. Its files would wrongly seem
   * deleted.
   */
  async requireUnmoved(directory: PathFile): Promise<void> {
    const { path } = await this.inodes.find(directory.handle);
    if (path !== directory.path && !this.hasMoved(directory)) throw fileError("EAGAIN");
  }

  private hasMoved({ path, pathVersion }: PathFile): boolean {
    return this.locks.hasChanged(path, pathVersion);
  }

  private async refreshed(target: Target): Promise<Target> {
    return { ...target, file: await this.inodes.find(target.file.handle) };
  }
}
