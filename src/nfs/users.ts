/** Maps the user that a client sends to the user whose permissions apply (RFC 1813 §4.4). */
import { inspect } from "node:util";
import type { CallContext } from "../oncrpc/index.ts";

export interface User {
  readonly uid: number;
  readonly gid: number;
  readonly gids: readonly number[];
}

export interface UserMappingOptions {
  /**
   * The callers that act as the `anonymous` user. `"root"` and `"all"` correspond to `root_squash` and
   * `all_squash` in exports(5). Default: `"root"` for the connections that only `admit` accepts, and `"none"` for
   * loopback connections from root and from this process's user.
   */
  readonly squash?: "none" | "root" | "all" | undefined;
  /** The user for squashed callers. Default: the user of this process, or 65534 (nobody) if that is root. */
  readonly anonymous?: { readonly uid: number; readonly gid: number } | undefined;
}

export type UserMapping = (context: CallContext) => User;

const NOBODY: User = { uid: 65_534, gid: 65_534, gids: [] };
/** The largest valid user or group id. chown(2) treats 2^32 − 1 as "leave unchanged". */
export const ID_MAX: number = 2 ** 32 - 2;

export function claimedUserOf({ credential }: CallContext): User {
  return credential.flavor === "sys" ? credential : NOBODY;
}

/** @throws TypeError if an option is invalid */
export function userMappingFor({ squash = "none", anonymous }: UserMappingOptions): UserMapping {
  if (!["none", "root", "all"].includes(squash))
    throw new TypeError(`squash must be "none", "root" or "all"; got ${inspect(squash)}`);
  if (anonymous !== undefined && !(isId(anonymous?.uid) && isId(anonymous.gid)))
    throw new TypeError(`anonymous must have a uid and a gid from 0 to ${ID_MAX}; got ${inspect(anonymous)}`);
  if (squash === "none") {
    if (anonymous !== undefined) throw new TypeError('anonymous requires squash to be "root" or "all"');
    return claimedUserOf;
  }
  const target = anonymous === undefined ? defaultAnonymousUser() : { ...anonymous, gids: [] };
  if (squash === "all") return () => target;
  const mapGroup = (gid: number): number => (gid === 0 ? target.gid : gid);
  return (context) => {
    const { uid, gid, gids } = claimedUserOf(context);
    return { uid: uid === 0 ? target.uid : uid, gid: mapGroup(gid), gids: gids.map(mapGroup) };
  };
}

function isId(id: number): boolean {
  return Number.isInteger(id) && id >= 0 && id <= ID_MAX;
}

function defaultAnonymousUser(): User {
  const uid = process.geteuid?.() ?? 0;
  return uid === 0 ? NOBODY : { uid, gid: process.getegid!(), gids: process.getgroups!() };
}
