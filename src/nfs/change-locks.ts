import { KeyedMutex } from "../base/task-chain.ts";
import type { Interceptor } from "../oncrpc/index.ts";
import { requireName } from "./checks.ts";
import type { FileInfo, FileSystem } from "./file-system.ts";
import * as nfs from "./gen/nfs.ts";
import { ReadWriteLock } from "./read-write-lock.ts";

/** What a change locks. */
interface Subject {
  /** The handles of the files and directories that the procedure changes. */
  readonly handles: readonly Uint8Array[];
  /** The entry that the procedure may remove. If it is a directory, it must stay empty until then. */
  readonly removed?: nfs.Diropargs3;
  /** The entry that the procedure moves. */
  readonly moved?: nfs.Diropargs3;
}

const fileSubject = ({ file }: nfs.Range3args): Subject => ({ handles: [file] });
const parentSubject = ({ where }: nfs.Mkdir3args): Subject => ({ handles: [where.dir] });

const SUBJECTS = new Map<unknown, (args: never) => Subject>([
  [nfs.NFSPROC3_SETATTR, ({ object }: nfs.Setattr3args) => ({ handles: [object] })],
  [nfs.NFSPROC3_WRITE, fileSubject],
  [nfs.NFSPROC3_COMMIT, fileSubject],
  [nfs.NFSPROC3_CREATE, parentSubject],
  [nfs.NFSPROC3_MKDIR, parentSubject],
  [nfs.NFSPROC3_MKNOD, parentSubject],
  [nfs.NFSPROC3_SYMLINK, parentSubject],
  [nfs.NFSPROC3_LINK, parentSubject],
  [nfs.NFSPROC3_REMOVE, ({ dir }: nfs.Diropargs3) => ({ handles: [dir] })],
  [nfs.NFSPROC3_RMDIR, (where: nfs.Diropargs3) => ({ handles: [where.dir], removed: where })],
  [
    nfs.NFSPROC3_RENAME,
    ({ from, to }: nfs.Rename3args) => ({ handles: [from.dir, to.dir], removed: to, moved: from }),
  ],
]);

/** The key that every move of a directory locks. Two concurrent moves could put two directories inside each other. No handle has this key. */
const DIRECTORY_MOVES = "→";

export function isChange(procedure: unknown): boolean {
  return SUBJECTS.has(procedure);
}

const EXCLUSIVE_PROCEDURES = new Set<unknown>([
  nfs.NFSPROC3_REMOVE,
  nfs.NFSPROC3_RMDIR,
  nfs.NFSPROC3_RENAME,
  nfs.NFSPROC3_SYMLINK,
  nfs.NFSPROC3_LINK,
]);

/** Returns an interceptor that runs a call alone if it can redirect a path. See `FileWriter.allowsOverlap`. */
export function exportLock(): Interceptor {
  const lock = new ReadWriteLock();
  return (call, next) =>
    EXCLUSIVE_PROCEDURES.has(call.procedure)
      ? lock.exclusive(() => next(call))
      : lock.shared(() => next(call));
}

/** Runs the changes to each file or directory one at a time, in arrival order. Reads take no lock. */
export class ChangeLocks {
  private readonly files: FileSystem;
  private readonly mutex = new KeyedMutex();

  constructor(files: FileSystem) {
    this.files = files;
  }

  /** @param procedure  a procedure for which {@link isChange} is true */
  run<Result>(procedure: unknown, args: unknown, work: () => Promise<Result>): Promise<Result> {
    const subject = SUBJECTS.get(procedure)!(args as never);
    const keys = subject.handles.map(keyOf);
    return subject.removed === undefined
      ? this.mutex.take(keys, work)
      : this.holdingEntries(subject, keys, work);
  }

  private async holdingEntries<Result>(
    subject: Subject,
    keys: string[],
    work: () => Promise<Result>,
  ): Promise<Result> {
    // The entries can be examined only while their directories are locked. If they need more keys, start again with
    // all keys, because waiting for one key while holding another could deadlock.
    for (;;) {
      const done = await this.mutex.take(keys, async () => {
        const missing = (await this.entryKeysOf(subject)).filter((key) => !keys.includes(key));
        if (missing.length === 0) return { result: await work() };
        keys.push(...missing);
        return undefined;
      });
      if (done !== undefined) return done.result;
    }
  }

  private async entryKeysOf({ removed, moved }: Subject): Promise<string[]> {
    const keys: string[] = [];
    if (moved !== undefined) {
      // Only a directory can replace a directory.
      if ((await this.directoryAt(moved)) === undefined) return [];
      keys.push(DIRECTORY_MOVES);
    }
    const directory = removed && (await this.directoryAt(removed));
    return directory === undefined ? keys : [...keys, keyOf(directory.handle)];
  }

  /** Returns the entry's file if it is a directory. Errors are left for the procedure to report. */
  private async directoryAt({ dir, name }: nfs.Diropargs3): Promise<FileInfo | undefined> {
    try {
      requireName(name, "EINVAL");
      const parent = await this.files.find(dir);
      const file = parent.type === "directory" ? await this.files.lookup(parent, name) : undefined;
      return file?.type === "directory" ? file : undefined;
    } catch {
      return undefined;
    }
  }
}

function keyOf(handle: Uint8Array): string {
  return String.fromCharCode.apply(null, handle as unknown as number[]);
}
