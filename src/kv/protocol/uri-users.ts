/**
 * The setting that names users by URIs. It is stored among the permissions, and changes with their version.
 *
 * It is not a flag, because all servers must derive the same user from a certificate.
 */
import { KV_MAY_READ, type KvChangeAccessArgs, type KvRight } from "../gen/kv.ts";
import { isUriName } from "../platform/uri-name.ts";
import { isRevocation } from "./arguments.ts";

type Named = Pick<KvRight, "who">;

const NO_KEY = new Uint8Array(0);

/** The entry that turns the setting on. It grants nothing, because no caller has this name. */
export const URI_USERS: KvRight = {
  who: "setting:uri-users",
  denied: false,
  may: KV_MAY_READ,
  start: NO_KEY,
  end: NO_KEY,
};

export function isUriUsers({ who }: Named): boolean {
  return who === URI_USERS.who;
}

export function changesUriUsers({ granted, revoked }: KvChangeAccessArgs): boolean {
  return granted.some(isUriUsers) || revoked.some(isUriUsers);
}

/** Whether an entry is a grant or denial for a user or group. The first such entry turns access control on. */
export function isRule(right: Named): boolean {
  return !isRevocation(right) && !isUriUsers(right);
}

export function isForUri({ who }: Named): boolean {
  return who.startsWith("user:") && isUriName(who.slice("user:".length));
}
