import { shellCommand } from "../../../base/shell-command.ts";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, type KvWhoamiOk } from "../../../kv/gen/kv.ts";
import type { KeySpan } from "../../../kv/protocol/arguments.ts";
import { endOfPrefix } from "../../../kv/protocol/key-prefix.ts";
import { Allowance, isBefore } from "../../../kv/protocol/model/allowance.ts";
import type { Touched } from "../../../kv/protocol/procedure-row.ts";
import { FOR_ANOTHER_USER } from "../advice.ts";
import { escapeControls } from "../data-text.ts";

interface Grant {
  readonly rights: string;
  readonly prefix?: Buffer;
}

/** A longer command would hide the rest of the message. */
const GRANTS_MAX = 4;
const NO_KEY = new Uint8Array(0);
const ADMIN = { denied: false, may: KV_MAY_ADMINISTER, start: NO_KEY, end: NO_KEY };

/**
 * Returns the `access grant` command that would allow a denied call. Returns undefined if no grant helps, because the
 * caller has no user or a denial applies.
 */
export function grantAdvice({ names, rights }: KvWhoamiOk, needed: Touched): string | undefined {
  const user = names.find((name) => name.startsWith("user:"));
  const grants = missingGrants(new Allowance(rights), needed);
  const denials = rights.filter(({ denied }) => denied);
  if (user === undefined || grants.length === 0 || grants.length > GRANTS_MAX) return undefined;
  const asAdmin = new Allowance([...denials, { ...ADMIN, who: user }]);
  if (missingGrants(asAdmin, needed).length > 0) return undefined;
  const isHex = grants.some(({ prefix }) => prefix !== undefined && !isPlainText(prefix));
  const words = grants.flatMap(({ rights: may, prefix }) =>
    prefix === undefined ? [user, may] : [user, may, prefix.toString(isHex ? "hex" : "utf8")],
  );
  const command = shellCommand(["kv_client", "access", "grant", ...(isHex ? ["--hex"] : []), ...words]);
  const who =
    rights.length === 0 ? "an administrator (in a new cluster, the user admin)" : "an administrator";
  return `${who} ${FOR_ANOTHER_USER}${escapeControls(command)}`;
}

function missingGrants(allowance: Allowance, needed: Touched): Grant[] {
  const { reads = [], writes = [], cluster, forWriters } = needed;
  if (cluster === true && !allowance.mayAdminister) return [{ rights: "admin" }];
  // A lease needs write permission for some key, which only the administrator can choose.
  if (forWriters === true && writes.length === 0 && !allowance.mayWriteSomeKey)
    return [{ rights: "write", prefix: Buffer.from("PREFIX") }];
  const rightsByPrefix = new Map<string, Set<string>>();
  for (const [spans, may, name] of [
    [reads, KV_MAY_READ, "read"],
    [writes, KV_MAY_WRITE, "write"],
  ] as const)
    for (const span of spans.filter((one) => allowance.gapIn(one, may) !== undefined))
      rightsByPrefix.getOrInsert(prefixCovering(span).toString("hex"), new Set()).add(name);
  return Array.from(rightsByPrefix, ([hex, names]) => ({
    rights: [...names].join(","),
    prefix: Buffer.from(hex, "hex"),
  }));
}

/** Returns the longest prefix that all keys of a span have. */
function prefixCovering({ start, end }: KeySpan): Buffer {
  for (let length = start.length; length > 0; length--) {
    const prefix = Buffer.from(start.subarray(0, length));
    const limit = endOfPrefix(prefix);
    if (limit.length === 0 || !isBefore(limit, { start, end })) return prefix;
  }
  return Buffer.alloc(0);
}

/** Whether `access grant` takes a prefix as text: it is printable ASCII, has no `*`, and does not look like an option. */
function isPlainText(prefix: Buffer): boolean {
  return /^(?!-)[\x20-\x29\x2b-\x7e]*$/.test(prefix.toString("latin1"));
}
