import { LruCache } from "../../base/lru-cache.ts";
import { EXECUTE, READ } from "../checks.ts";
import { ignoring } from "../status.ts";
import type { User } from "../users.ts";
import { kernelPermits } from "./access-probe.ts";
import { type AclEntry, AclReader, AclTag } from "./acl-reader.ts";
import type { PathFile } from "./inode.ts";
import { CLOCK_TICK_MS } from "./inodes.ts";
import type { OwnerAccess } from "./owner-access.ts";
import type { Paths } from "./paths.ts";

const ANSWERS_KEPT = 10_000;
const GROUP_BITS = 0o070;

/** All exports share one reader, and so one child process. */
let reader: AclReader | undefined;
let hasWarned = false;

/** Applies the POSIX ACLs of local files to callers other than root and the owner. */
export class Acls {
  private readonly paths: Paths;
  private readonly ownerAccess: OwnerAccess;
  private readonly answers = new LruCache<string, unknown>(ANSWERS_KEPT);

  constructor(paths: Paths, ownerAccess: OwnerAccess) {
    this.paths = paths;
    this.ownerAccess = ownerAccess;
  }

  /** Implements `FileSystem.permits`. It refuses an access that it cannot check, unless a retry can help. */
  async permits(file: PathFile, user: User, rights: number): Promise<boolean> {
    // Symbolic links have no ACL. The server's own user needs no check here, as the kernel checks it in each operation.
    if (file.type === "symlink" || user.uid === process.geteuid!()) return true;
    const decision = await this.askKernel(file, user, rights);
    if (decision !== undefined) return decision;
    // Linux ignores the ACL of a file whose group has no permissions.
    if ((file.mode & GROUP_BITS) === 0) return true;
    const acl = await this.aclOf(file, "access");
    if (acl !== undefined) return acl.length === 0 || aclAllows(acl, file, user, rights);
    // A user who may read a program can always run a copy of it.
    if (file.type === "file" && rights === EXECUTE && (await this.askKernel(file, user, READ))) return true;
    if (process.geteuid!() !== 0) warnOnce(file, user);
    return false;
  }

  /** Implements `FileSystem.grants`. */
  async grants(file: PathFile, user: User, rights: number): Promise<boolean> {
    if ((maskOf(file) & rights) !== rights || file.type === "symlink") return false;
    return aclAllows((await this.aclOf(file, "access")) ?? [], file, user, rights);
  }

  /** Returns false only if the directory is known to have no default ACL. */
  async mayHaveDefaultAcl(directory: PathFile): Promise<boolean> {
    // The client must not retry, because the new file may already exist.
    return (await this.aclOf(directory, "default").catch(ignoring("EAGAIN")))?.length !== 0;
  }

  /** Returns the permission bits that the directory's default ACL removes from a new file, as far as it can be read. */
  async withheldModeIn(directory: PathFile): Promise<number> {
    const acl = (await this.aclOf(directory, "default")) ?? [];
    const rightsOf = (tag: number): number | undefined => acl.find((entry) => entry.tag === tag)?.rights;
    const owner = rightsOf(AclTag.OWNER) ?? 7;
    const group = rightsOf(AclTag.MASK) ?? rightsOf(AclTag.OWNING_GROUP) ?? 7;
    const other = rightsOf(AclTag.OTHER) ?? 7;
    return 0o777 & ~((owner << 6) | (group << 3) | other);
  }

  private async askKernel(file: PathFile, user: User, rights: number): Promise<boolean | undefined> {
    if (process.geteuid!() !== 0) return undefined;
    const question = [rights, user.uid, user.gid, ...user.gids].join();
    return this.cached(file, question, (current) => kernelPermits(current, user, rights));
  }

  private aclOf(file: PathFile, kind: "access" | "default"): Promise<AclEntry[] | undefined> {
    reader ??= new AclReader();
    return this.cached(file, kind, ({ path }) =>
      this.ownerAccess.run([path], () => reader!.read(path, kind)).catch(ignoring("EACCES")),
    );
  }

  /**
   * Caches the result of `ask` until the file's change time changes, except for files that have only just changed.
   * Changing an ACL updates the file's change time, unless the clock has not ticked since the last change.
   */
  private async cached<Answer>(
    file: PathFile,
    question: string,
    ask: (current: PathFile) => Promise<Answer | undefined>,
  ): Promise<Answer | undefined> {
    const key = `${file.inode.key} ${file.ctimeNs} ${question}`;
    const known = this.answers.get(key) as Answer | undefined;
    if (known !== undefined) return known;
    const isSettled = Date.now() - Number(file.ctimeNs) / 1e6 > CLOCK_TICK_MS;
    const answer = await this.paths.using(file, ask);
    if (isSettled && answer !== undefined) this.answers.set(key, answer);
    return answer;
  }
}

/** Returns the most that an ACL can grant to a named user or a group. It is stored as the group's bits of the mode. */
function maskOf({ mode }: PathFile): number {
  return (mode & GROUP_BITS) >> 3;
}

/** Applies the access check algorithm of acl(5) to a user who does not own the file. */
function aclAllows(acl: readonly AclEntry[], file: PathFile, user: User, rights: number): boolean {
  const isMember = (gid: number): boolean => user.gid === gid || user.gids.includes(gid);
  const named = acl.filter(({ tag, id }) => tag === AclTag.USER && id === user.uid);
  const groups = acl.filter(
    ({ tag, id }) =>
      (tag === AclTag.GROUP && isMember(id)) || (tag === AclTag.OWNING_GROUP && isMember(file.gid)),
  );
  const matching = named.length > 0 ? named : groups;
  if (matching.length > 0) return matching.some((entry) => (entry.rights & maskOf(file) & rights) === rights);
  return acl.some((entry) => entry.tag === AclTag.OTHER && (entry.rights & rights) === rights);
}

function warnOnce({ path }: PathFile, { uid }: User): void {
  if (hasWarned) return;
  hasWarned = true;
  process.emitWarning(
    `cannot read the ACL of ${path}, so user ${uid} has no access; install perl or python3, run the NFS server as root, or squash all users`,
  );
}
