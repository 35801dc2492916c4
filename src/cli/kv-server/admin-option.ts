import { Option } from "commander";
import type { FirstAdmins } from "../../kv/front/client-port.ts";
import { KV_WHO_MAX } from "../../kv/gen/kv.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { unfitRights } from "../../kv/protocol/argument-checks.ts";
import { firstRules } from "../../kv/protocol/model/first-rules.ts";

export interface AdminFlags {
  readonly admin?: string;
  readonly certs?: string;
  readonly insecure?: true;
}

const ADMINS_MAX = 100;
/** A name can contain a comma, so only a comma before the next name separates two. */
const SEPARATOR = /,\s*(?=user:|group:)/;

export function adminOption(): Option {
  return new Option(
    "--admin <list>",
    "with --certs: the administrators of a new cluster, as user:NAME,group:NAME,… or anyone; a cluster that exists keeps its permissions (default: user:admin,group:admin)",
  );
}

/**
 * Returns the administrators of a new cluster, or undefined if it starts without permissions.
 * @throws KvServerError `USAGE`
 */
export function firstAdminsOf({ admin, certs, insecure }: AdminFlags): FirstAdmins | undefined {
  if (admin === undefined) return certs === undefined || insecure === true ? undefined : "default";
  if (certs === undefined)
    throw new KvServerError("USAGE", "--admin needs --certs, because only a certificate names a user");
  if (admin === "anyone") return undefined;
  const admins = admin.split(SEPARATOR);
  const problem = problemOf(admins);
  if (problem !== undefined) throw new KvServerError("USAGE", `--admin: ${problem}`);
  return admins;
}

function problemOf(admins: readonly string[]): string | undefined {
  if (admins.length > ADMINS_MAX) return `at most ${ADMINS_MAX} names are allowed; use a group`;
  const malformed = admins.find((who) => !/^(user|group):./s.test(who));
  if (malformed !== undefined) return `expected user:NAME, group:NAME or anyone; got "${malformed}"`;
  const rules = firstRules(admins);
  const long = rules.granted.find(({ who }) => Buffer.byteLength(who) > KV_WHO_MAX);
  return long === undefined ? unfitRights(rules)?.message : `${long.who} is longer than ${KV_WHO_MAX} bytes`;
}
