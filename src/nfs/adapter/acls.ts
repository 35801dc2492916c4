import { LruCache } from "../../base/lru-cache.ts";
import { EXECUTE } from "../checks.ts";
import { ReadWriteLock } from "../read-write-lock.ts";
import type { User } from "../users.ts";
import { probeWithAccess, probeWithOpen } from "./access-probe.ts";
import { CLOCK_TICK_MS, type PathFile } from "./inodes.ts";
import { runOnFile } from "./local-programs.ts";
import type { OwnerAccess } from "./owner-access.ts";

const ANSWERS_KEPT = 10_000;

/** Enforces the POSIX ACLs of local files, which Node.js cannot read (ADR 35). */
export class Acls {
  private readonly ownerAccess: OwnerAccess;
  private readonly answers = new LruCache<string, boolean>(ANSWERS_KEPT);
  /** Prevents a burst of calls from starting many processes at once. */
  private readonly programLock = new ReadWriteLock();

  constructor(ownerAccess: OwnerAccess) {
    this.ownerAccess = ownerAccess;
  }

  /** Implements `FileSystem.permits`. If the kernel cannot decide, it refuses every file that has an ACL. */
  async permits(file: PathFile, user: User, rights: number): Promise<boolean> {
    const serverUid = process.geteuid!();
    // Symbolic links have no ACL. The server's own user needs no check here, as the kernel checks it in each operation.
    if (file.type === "symlink" || user.uid === serverUid) return true;
    if (serverUid === 0) {
      // Checking execute permission on a file takes a new Node.js process, so skip the check if the file has no ACL.
      if (file.type === "file" && rights === EXECUTE && !(await this.mayHaveAcl(file))) return true;
      const question = [rights, user.uid, user.gid, ...user.gids].join();
      const decision =
        (await probeWithOpen(file, user, rights)) ??
        (await this.cached(file, question, () => probeWithAccess(file, user, rights)));
      if (decision !== undefined) return decision;
    }
    return !(await this.mayHaveAcl(file));
  }

  /** Returns false only if the file is known to have neither an ACL nor a default ACL. */
  async mayHaveAcl(file: PathFile): Promise<boolean> {
    const ask = (): Promise<boolean | undefined> =>
      this.ownerAccess.run([file.path], () => hasAcl(file.path));
    return (await this.cached(file, "has an ACL", ask)) ?? true;
  }

  /**
   * Caches the result of `ask` until the file's change time changes, except for files that have only just changed.
   * Changing an ACL updates the file's change time, unless the clock has not ticked since the last change.
   */
  private async cached(
    { id, ctimeNs }: PathFile,
    question: string,
    ask: () => Promise<boolean | undefined>,
  ): Promise<boolean | undefined> {
    const key = `${id} ${ctimeNs} ${question}`;
    const askOnce = async (): Promise<boolean | undefined> => {
      const isSettled = Date.now() - Number(ctimeNs) / 1e6 > CLOCK_TICK_MS;
      const answer = this.answers.get(key) ?? (await ask());
      if (isSettled && answer !== undefined) this.answers.set(key, answer);
      return answer;
    };
    return this.answers.get(key) ?? this.programLock.exclusive(askOnce);
  }
}

/** Checks whether a file has an ACL. Returns undefined if neither `ls` nor `getfacl` can determine that. */
async function hasAcl(path: string): Promise<boolean | undefined> {
  // GNU ls marks a file that has an ACL with "+" after the mode. BusyBox's ls does not, so pass a long option that it
  // rejects, and then fall back to getfacl.
  const line = await runOnFile(path, "ls", ["-dn", "--dereference"]);
  if (line !== undefined) return line.startsWith("+", "drwxrwxrwx".length);
  const entries = await runOnFile(path, "getfacl", ["--skip-base", "--numeric"]);
  return entries === undefined ? undefined : entries !== "";
}
