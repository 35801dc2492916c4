/**
 * The purpose of a lock on a path.
 *
 * | kind | held while | waits for |
 * |---|---|---|
 * | use | a system call resolves the path | a change of the path or of one of its ancestors |
 * | change | the path is removed or renamed | a search, and every lock at or below the path |
 * | search | the export is searched for a file | every change |
 */
export type LockKind = "use" | "change" | "search";

interface Lock {
  readonly kind: LockKind;
  readonly paths: readonly string[];
  /** The callbacks of the later locks that wait for this lock. */
  readonly waiters: (() => void)[];
}

/** How many changed paths are remembered. A path that was resolved before all of them is resolved again. */
const CHANGES_KEPT = 256;

/** Keeps the server from removing or renaming a path while it uses that path. Conflicting locks run in arrival order. */
export class PathLocks {
  /** The number of paths that have changed so far. */
  version = 0;
  /** The locks that are held or awaited. */
  private readonly all = new Set<Lock>();
  private readonly changes = new Set<Lock>();
  /** The most recently changed paths, oldest first. */
  private readonly changed: string[] = [];

  /** @param work  may call `release` to unlock early. Until then, it must not wait for another lock */
  async run<Result>(
    kind: LockKind,
    paths: readonly string[],
    work: (release: () => void) => Promise<Result>,
  ): Promise<Result> {
    const lock: Lock = { kind, paths, waiters: [] };
    const turns: Promise<void>[] = [];
    for (const other of kind === "change" ? this.all : this.changes)
      if (excludes(lock, other) || excludes(other, lock))
        turns.push(new Promise((resolve) => other.waiters.push(resolve)));
    this.all.add(lock);
    if (kind === "change") this.changes.add(lock);
    if (turns.length > 0) await Promise.all(turns);
    try {
      return await work(() => this.release(lock));
    } finally {
      this.release(lock);
    }
  }

  /** Checks whether `path` or one of its ancestors may have changed since `version` had the given value. */
  hasChanged(path: string, version: number): boolean {
    const count = this.version - version;
    if (count === 0) return false;
    return count > this.changed.length || this.changed.slice(-count).some((one) => contains(one, path));
  }

  private release(lock: Lock): void {
    if (!this.all.delete(lock)) return;
    if (this.changes.delete(lock)) {
      this.version += lock.paths.length;
      this.changed.push(...lock.paths);
      this.changed.splice(0, this.changed.length - CHANGES_KEPT);
    }
    for (const wake of lock.waiters) wake();
  }
}

function excludes({ kind, paths }: Lock, other: Lock): boolean {
  if (kind !== "change") return false;
  return other.kind === "search" || paths.some((path) => other.paths.some((one) => contains(path, one)));
}

/** Checks whether `path` is `directory` or lies below it. */
export function contains(directory: string, path: string): boolean {
  if (!path.startsWith(directory)) return false;
  return path.length === directory.length || path[directory.length] === "/" || directory === "/";
}
