/** The permissions with which a new cluster starts (ADR 65). */
import { KV_MAY_ADMINISTER, type KvChangeAccessArgs, type KvRight } from "../../gen/kv.ts";
import { whoOfUri } from "../long-uris.ts";
import { isForUri, URI_USERS } from "../uri-users.ts";
import { Access } from "./access.ts";

const NO_KEY = new Uint8Array(0);

/** The administrators of a new cluster that requires certificates, unless `--admin` names others. */
export const DEFAULT_ADMINS: readonly string[] = ["user:admin", "group:admin"];

/** A rule that matches no caller. Like any rule, it turns access control on. */
export const FOR_NOBODY: KvRight = {
  who: "",
  denied: true,
  may: KV_MAY_ADMINISTER,
  start: NO_KEY,
  end: NO_KEY,
};

/**
 * Stands in for permissions that a server does not know yet. It allows nothing, and a server catches up before it denies
 * a call, so every call that needs a permission waits for the real ones.
 */
export const UNKNOWN_ACCESS: Access = new Access([FOR_NOBODY]);

/** Returns the change that makes these users and groups administrators. A user that is a URI turns URI users on. */
export function firstRules(admins: readonly string[]): KvChangeAccessArgs {
  const granted = admins.map((who) => ({
    who: isForUri({ who }) ? whoOfUri(who.slice("user:".length)) : who,
    denied: false,
    may: KV_MAY_ADMINISTER,
    start: NO_KEY,
    end: NO_KEY,
  }));
  return { granted: granted.some(isForUri) ? [...granted, URI_USERS] : granted, revoked: [] };
}
