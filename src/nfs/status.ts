import { errnoOf } from "../base/system-error.ts";
import { Nfsstat3 } from "./gen/nfs.ts";

/** `NFS3ERR_NOENT` is `ENOENT`, and so on. */
const STATUSES = new Map<string | undefined, Nfsstat3>([
  ...Object.entries(Nfsstat3).map(([name, status]) => [name.replace("NFS3ERR_", "E"), status] as const),
  ["EBADCOOKIE", Nfsstat3.NFS3ERR_BAD_COOKIE],
  ["EAGAIN", Nfsstat3.NFS3ERR_JUKEBOX],
  ["EMFILE", Nfsstat3.NFS3ERR_JUKEBOX],
  ["ENFILE", Nfsstat3.NFS3ERR_JUKEBOX],
  // A file thread cannot start without free descriptors.
  ["ERR_WORKER_INIT_FAILED", Nfsstat3.NFS3ERR_JUKEBOX],
  ["EBUSY", Nfsstat3.NFS3ERR_ACCES],
  ["ETXTBSY", Nfsstat3.NFS3ERR_ACCES],
  ["ENOTSUP", Nfsstat3.NFS3ERR_NOTSUPP],
  ["ENOSYS", Nfsstat3.NFS3ERR_NOTSUPP],
]);

/** What a client is told of an error; undefined: the protocol has no word for it. */
export function statusOf(error: unknown): Nfsstat3 | undefined {
  return STATUSES.get(errnoOf(error));
}

/** For `catch`: an error with one of these codes becomes undefined. */
export function ignoring(...codes: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (!codes.includes(errnoOf(error) ?? "")) throw error;
    return undefined;
  };
}
