import { errnoOf } from "../base/system-error.ts";
import { Nfsstat3 } from "./gen/nfs.ts";

/** Maps error codes to NFS statuses, such as `ENOENT` to `NFS3ERR_NOENT`. */
const STATUSES = new Map<string | undefined, Nfsstat3>([
  ...Object.entries(Nfsstat3).map(([name, status]) => [name.replace("NFS3ERR_", "E"), status] as const),
  ["EBADCOOKIE", Nfsstat3.NFS3ERR_BAD_COOKIE],
  ["EAGAIN", Nfsstat3.NFS3ERR_JUKEBOX],
  ["EMFILE", Nfsstat3.NFS3ERR_JUKEBOX],
  ["ENFILE", Nfsstat3.NFS3ERR_JUKEBOX],
  ["EBUSY", Nfsstat3.NFS3ERR_ACCES],
  ["ETXTBSY", Nfsstat3.NFS3ERR_ACCES],
  ["ENOTSUP", Nfsstat3.NFS3ERR_NOTSUPP],
  ["ENOSYS", Nfsstat3.NFS3ERR_NOTSUPP],
]);

/** Returns the NFS status for an error, or undefined if the protocol has no matching status. */
export function statusOf(error: unknown): Nfsstat3 | undefined {
  return STATUSES.get(errnoOf(error));
}

/** Returns a `catch` handler that turns errors with these codes into undefined, and rethrows all others. */
export function ignoring(...codes: readonly string[]): (error: unknown) => undefined {
  return (error) => {
    if (!codes.includes(errnoOf(error) ?? "")) throw error;
    return undefined;
  };
}
