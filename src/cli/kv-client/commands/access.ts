/**
 * The commands that change, list and test permissions.
 *
 * Tested in `test/system/e2e/denials.test.ts` and `test/system/e2e/first-rules.test.ts`.
 */
import { shellCommand } from "../../../base/shell-command.ts";
import { askIdentity } from "../../../kv/client/admin/identity.ts";
import { KV_MAY_ADMINISTER, KV_MAY_READ, KV_MAY_WRITE, type KvRight } from "../../../kv/gen/kv.ts";
import { isUriName, problemOfUri } from "../../../kv/platform/uri-name.ts";
import { starInNameText } from "../../../kv/protocol/argument-checks.ts";
import { isRevocation, type KeySpan } from "../../../kv/protocol/arguments.ts";
import { endOfPrefix, keyAfter } from "../../../kv/protocol/key-prefix.ts";
import { isShortenedWho, whoOfUri } from "../../../kv/protocol/long-uris.ts";
import { Access, type Names, withCommonNames } from "../../../kv/protocol/model/access.ts";
import { isBefore } from "../../../kv/protocol/model/allowance.ts";
import { RIGHTS, rightText } from "../../../kv/protocol/right-text.ts";
import { isForUri, isRule, isUriUsers } from "../../../kv/protocol/uri-users.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { requireNoSibling } from "../bulk/sibling-keys.ts";
import type { CommandContext } from "../command-context.ts";
import { parseData } from "../data-text.ts";
import { render } from "../output/output-format.ts";
import { rightsJson, rightsTable } from "../output/right-views.ts";
import { requireSuccessor } from "./own-administration.ts";

const ALL = KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER;
const NO_KEY = new Uint8Array(0);

export interface AccessTestOptions {
  readonly group?: readonly string[];
  readonly commonName?: string;
}

export interface AccessGrantOptions {
  readonly rawPrefix?: boolean;
}

export interface AccessChangeOptions {
  readonly force?: boolean;
}

export interface AccessRevokeOptions extends AccessChangeOptions {
  readonly denial?: boolean;
}

/** One WHO RIGHTS [PREFIX] of a command line. */
interface Rule {
  /** WHO as it was typed. */
  readonly whoText: string;
  readonly who: string;
  readonly may: number;
  readonly prefix: string | undefined;
}

export async function accessGrant(
  context: CommandContext,
  who: string,
  rights: string,
  prefix: string | undefined,
  more: readonly string[],
  { rawPrefix = false }: AccessGrantOptions,
): Promise<void> {
  await addRules(context, [who, rights, ...(prefix === undefined ? [] : [prefix]), ...more], {
    denied: false,
    rawPrefix,
  });
}

export async function accessDeny(
  context: CommandContext,
  who: string,
  rights: string,
  prefix: string | undefined,
  more: readonly string[],
  { force = false }: AccessChangeOptions,
): Promise<void> {
  await addRules(context, [who, rights, ...(prefix === undefined ? [] : [prefix]), ...more], {
    denied: true,
    force,
  });
}

/** Adds grants or denials. All rules take effect together, so nobody is denied between two grants. */
async function addRules(
  context: CommandContext,
  words: readonly string[],
  { denied, force, rawPrefix }: AccessChangeOptions & AccessGrantOptions & { readonly denied: boolean },
): Promise<void> {
  const rules = parseRules(words);
  for (const rule of rules) rejectWildcard(context, rule);
  const added = rules.map((rule) => rightsOf(context, { ...rule, denied }));
  const kv = context.connect();
  if (!denied && !rawPrefix && !context.options.hex)
    for (const { start } of added.flat()) await requireNoSibling(kv, start);
  const isUriIgnored = rules.some(isForUri) && !(await askIdentity(kv)).uriUsers;
  if (denied && !force) await requireSuccessor(kv, { granted: added.flat(), revoked: [] });
  await kv.access.change({ granted: added.flat() });
  if (isUriIgnored)
    await context.note(
      "warning: until kv_client access uri-users on, a rule for a URI applies to the certificates with that common name",
    );
  for (const whoText of new Set(rules.map((rule) => rule.whoText))) await warnOfUnusableUri(context, whoText);
  const lines = added.map(
    (own) => `${own[0]!.who} ${denied ? "may not" : "may"} ${own.map(rightText).join(", ")}`,
  );
  await printResult(context, lines.join("\n"));
}

/** Rejects a rule with `*`, which would be stored as an ordinary character and match nothing that the user means. */
function rejectWildcard({ options }: CommandContext, { whoText, prefix }: Rule): void {
  if (whoText.includes("*")) throw new CommandFailure(ExitCode.USAGE, starInNameText(whoText));
  if (options.hex || !prefix?.includes("*")) return;
  const before = prefix.slice(0, prefix.indexOf("*"));
  const remedy = /^[^*]*\*+$/.test(prefix)
    ? `write ${shellCommand([before])}, which covers every key that starts with it`
    : "give each prefix in full";
  throw new CommandFailure(
    ExitCode.USAGE,
    `* is not a wildcard in the prefix ${shellCommand([prefix])}; ${remedy}, or use --hex for keys that contain a star`,
  );
}

/** Returns the name under which permissions are stored, which is shorter for a long URI. */
function parseWho(who: string): string {
  if (isUriUsers({ who }))
    throw new CommandFailure(ExitCode.USAGE, `${who} is a setting; use kv_client access uri-users`);
  return isForUri({ who }) ? whoOfUri(who.slice("user:".length)) : who;
}

/** Warns of a name that is meant as a URI, but names no workload. It is not an error, because it can be a common name. */
async function warnOfUnusableUri({ note }: CommandContext, who: string): Promise<void> {
  if (!who.startsWith("user:") || isShortenedWho(who)) return;
  const name = who.slice("user:".length);
  if (!isUriName(name) && !/^spiffe:/i.test(name)) return;
  const problem = problemOfUri(name);
  if (name.includes("*")) await note(`warning: ${starInNameText(who)}`);
  else if (problem !== undefined)
    await note(`warning: ${who} matches no certificate's URI, because it ${problem}`);
}

/** Splits the arguments into rules. RIGHTS decides whether a prefix follows, so a prefix may look like a user. */
function parseRules(words: readonly string[]): Rule[] {
  const rules: Rule[] = [];
  for (const rest = [...words]; rest.length > 0;) {
    const whoText = rest.shift()!;
    const who = parseWho(whoText);
    const rights = rest.shift();
    if (isRevocation({ who }))
      throw new CommandFailure(ExitCode.USAGE, `${who} is a certificate; use kv_client cert revoke`);
    if (rights === undefined)
      throw new CommandFailure(ExitCode.USAGE, `expected read, write or admin after "${who}"`);
    const may = mayOf(rights);
    // A single word after admin cannot be another rule. It is taken as a prefix, which `rightsOf` rejects.
    const hasPrefix = may !== KV_MAY_ADMINISTER || rest.length === 1;
    rules.push({ whoText, who, may, prefix: hasPrefix ? rest.shift() : undefined });
  }
  return rules;
}

/** Runs `access revoke`: removes the matching grants of a user or group, or with `--denial`, the matching denials. */
export async function accessRevoke(
  context: CommandContext,
  whoText: string,
  rights: string | undefined,
  prefix: string | undefined,
  { denial: removesDenials = false, force = false }: AccessRevokeOptions,
): Promise<void> {
  if (isRevocation({ who: whoText }))
    throw new CommandFailure(
      ExitCode.USAGE,
      `${whoText} is a certificate; revoke it with kv_client cert revoke, or accept it again with kv_client cert revoke --undo --serial ${whoText.slice("cert:".length)}`,
    );
  const client = context.connect();
  const { rights: all } = await client.access.list();
  // While the setting is off, its name is like any other name without permissions.
  const isUnusedSetting = isUriUsers({ who: whoText }) && !all.some(isUriUsers);
  const who = isUnusedSetting ? whoText : parseWho(whoText);
  const may = rights === undefined ? ALL : mayOf(rights);
  const start = prefix === undefined ? undefined : Buffer.from(parseData(prefix, context.options.hex));
  const own = all.filter((right) => right.who === who && (right.may & may) !== 0);
  const matching = own
    .filter((right) => start === undefined || start.equals(right.start))
    .map((right) => ({ ...right, may: right.may & may }));
  const removed = matching.filter(({ denied }) => denied === removesDenials);
  if (removed.length > 0) {
    if (!force) await requireSuccessor(client, { granted: [], revoked: removed });
    await client.access.change(removesDenials ? { revokedDenials: removed } : { revoked: removed });
    await printResult(context, removed.map((right) => `revoked: ${ruleText(right)}`).join("\n"));
  }
  for (const denial of removesDenials ? [] : matching.filter(({ denied }) => denied))
    await context.note(`this denial stays: ${ruleText(denial)}; access revoke --denial removes it`);
  for (const grant of removesDenials || start === undefined ? [] : widerGrants(own, start))
    await context.note(`this wider grant stays: ${ruleText(grant)}; access deny excludes a part of it`);
  if (removed.length === 0)
    throw new CommandFailure(
      ExitCode.NO,
      `${who} has no such ${removesDenials ? "denial" : "permission"}; kv_client access list shows all permissions`,
    );
}

/** Returns the grants that cover a prefix because they are for a shorter one. */
function widerGrants(rights: readonly KvRight[], prefix: Buffer): KvRight[] {
  return rights.filter(
    (right) => !right.denied && Buffer.compare(right.start, prefix) < 0 && isBefore(prefix, right),
  );
}

function ruleText(right: KvRight): string {
  return `${right.who} ${right.denied ? "may not" : "may"} ${rightText(right)}`;
}

export async function accessList({ io, options, connect }: CommandContext): Promise<void> {
  const { rights } = await connect().access.list();
  const text = await render(options.output, {
    json: () => rightsJson(rights, options.hex),
    table: () => rightsTable(rights.filter((right) => !isUriUsers(right))),
  });
  await io.stdout.write(text);
  if (rights.some(isUriUsers)) await io.stderr.write("users are named by the URIs in their certificates\n");
  if (!rights.some(isRule))
    await io.stderr.write(
      "no permissions have been granted yet, so every user with a certificate may do everything\n",
    );
}

/** Runs `access test`: checks whether a user or group has a permission, by the same rules as the servers. */
export async function accessTest(
  context: CommandContext,
  who: string,
  right: string,
  key: string | undefined,
  { group: groups = [], commonName }: AccessTestOptions,
): Promise<void> {
  if (!/^(user|group):./s.test(who))
    throw new CommandFailure(ExitCode.USAGE, `expected user:NAME or group:NAME; got "${who}"`);
  if (commonName !== undefined && !isForUri({ who }))
    throw new CommandFailure(ExitCode.USAGE, `--common-name needs a user that is a URI; got "${who}"`);
  const needed = mayOf(right);
  const { rights } = await context.connect().access.list();
  const access = new Access(rights);
  const names = [parseWho(who), ...groups.map((group) => `group:${group}`)];
  const start = key === undefined ? NO_KEY : parseData(key, context.options.hex);
  const span = { start, end: key === undefined ? NO_KEY : keyAfter(start) };
  const isAllowedWith = (...commonNames: string[]): boolean =>
    allows(access, withCommonNames(names, commonNames), needed, span);
  await warnOfUnusableUri(context, who);
  if (!(commonName === undefined ? isAllowedWith() : isAllowedWith(commonName)))
    throw new CommandFailure(ExitCode.NO, `no: ${who} does not have this permission`);
  await printResult(context, "yes");
  if (commonName !== undefined || !access.hasUriUsers || !isForUri({ who })) return;
  const excluded = deniedCommonNames(rights).filter((name) => !isAllowedWith(name));
  if (excluded.length > 0)
    await context.note(
      `warning: the answer is no if the certificate has the common name ${excluded.map((name) => JSON.stringify(name)).join(" or ")}; give its common name with --common-name`,
    );
}

function allows(access: Access, names: Names, needed: number, span: KeySpan): boolean {
  return (
    access.isOpen ||
    [KV_MAY_READ, KV_MAY_WRITE, KV_MAY_ADMINISTER]
      .filter((one) => (needed & one) !== 0)
      .every((one) =>
        one === KV_MAY_ADMINISTER
          ? access.mayAdminister(names)
          : access.gapIn(span, one, names) === undefined,
      )
  );
}

function deniedCommonNames(rights: readonly KvRight[]): string[] {
  const denials = rights.filter((right) => right.denied && right.who.startsWith("user:") && !isForUri(right));
  return [...new Set(denials.map(({ who }) => who.slice("user:".length)))];
}

function mayOf(text: string): number {
  const words = text.split(",").map((word) => word.trim());
  const unknown = words.find((word) => !Object.hasOwn(RIGHTS, word));
  if (unknown === undefined) return words.reduce((may, word) => may | RIGHTS[word]!, 0);
  throw new CommandFailure(
    ExitCode.USAGE,
    `"${unknown}" is not a permission: use read, write or admin, separated by commas`,
  );
}

/** Builds the permission entries for a grant or denial: one for read and write on a prefix, and one for admin. */
function rightsOf(
  { options }: CommandContext,
  request: {
    readonly who: string;
    readonly denied: boolean;
    readonly may: number;
    readonly prefix?: string | undefined;
  },
): KvRight[] {
  const { who, denied, may, prefix } = request;
  const keyRights = may & ~KV_MAY_ADMINISTER;
  if (keyRights !== 0 && prefix === undefined)
    throw new CommandFailure(
      ExitCode.USAGE,
      "read and write need a key prefix, such as /app/, or '' for all keys",
    );
  if (keyRights === 0 && prefix !== undefined)
    throw new CommandFailure(ExitCode.USAGE, "admin applies to the whole cluster: omit the key prefix");
  const start = parseData(prefix ?? "", options.hex);
  const keys = { start, end: endOfPrefix(start) };
  return [
    ...(keyRights === 0 ? [] : [{ who, denied, may: keyRights, ...keys }]),
    ...(may === keyRights ? [] : [{ who, denied, may: KV_MAY_ADMINISTER, start: NO_KEY, end: NO_KEY }]),
  ];
}

async function printResult({ io, options }: CommandContext, text: string): Promise<void> {
  const json = (): unknown => ({ done: text });
  await io.stdout.write(await render(options.output, { simple: () => `${text}\n`, json }));
}
