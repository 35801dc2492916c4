import { hostname } from "node:os";
import { checkOptions, type OptionNames } from "../base/options.ts";
import { AUTH_SYS_GIDS_MAX, AUTH_SYS_NAME_MAX } from "./gen/rpc.ts";
import type { Credential } from "./procedure.ts";

/** The fields of an AUTH_SYS credential (RFC 5531 appendix A). */
export type AuthSysCredential = Credential & { readonly flavor: "sys" };

const CLAIM_NAMES: OptionNames<AuthSysCredential> = {
  stamp: "value",
  machineName: "value",
  uid: "value",
  gid: "value",
  gids: "value",
  flavor: "internal",
};

/** The ID of the user and group `nobody`, which is used on platforms where a process has no uid or gid. */
const NOBODY = 65_534;

/**
 * Creates an AUTH_SYS credential. Without arguments it works like `authsys_create_default` in C: it has the name of
 * this machine, and the user, the group and the first 16 supplementary groups of this process.
 *
 * Another identity never inherits the groups of this process. With another `uid`, `gid` defaults to 65534 (nobody).
 * With another `uid` or `gid`, `gids` defaults to an empty list.
 *
 * @param claims  the fields to set, for example `{ uid: 1000, gid: 100, gids: [4, 27] }`
 */
export function authSys(claims: Partial<Omit<AuthSysCredential, "flavor">> = {}): AuthSysCredential {
  checkOptions(claims, CLAIM_NAMES);
  const ownUid = process.geteuid?.() ?? NOBODY;
  const ownGid = process.getegid?.() ?? NOBODY;
  const {
    stamp = Math.floor(Date.now() / 1000) >>> 0,
    machineName = hostname().slice(0, AUTH_SYS_NAME_MAX),
    uid = ownUid,
    gid = uid === ownUid ? ownGid : NOBODY,
    gids = uid === ownUid && gid === ownGid ? supplementaryGroups(ownGid) : [],
  } = claims;
  return { flavor: "sys", stamp, machineName, uid, gid, gids };
}

function supplementaryGroups(ownGid: number): number[] {
  // Leave out the primary group, which Node's `getgroups` includes even if it is not a supplementary group.
  const groups = process.getgroups?.().filter((group) => group !== ownGid) ?? [];
  return groups.slice(0, AUTH_SYS_GIDS_MAX);
}
