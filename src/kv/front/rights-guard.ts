import type { X509Certificate } from "node:crypto";
import { CallRefusal } from "../../oncrpc/dispatch/call-refusal.ts";
import { AuthStat } from "../../oncrpc/gen/rpc.ts";
import { isPromise, seeResult } from "../../oncrpc/late-result.ts";
import type { CallContext, RpcService } from "../../oncrpc/procedure.ts";
import { holderOf, serialName } from "../certs/certificate.ts";
import { sentWith } from "../certs/chain.ts";
import {
  KV_MAY_READ,
  KV_MAY_WRITE,
  KV_WITH_LEASE_NAMES,
  type KvChangeAccessArgs,
  type KvEntriesArgs,
  type KvHeader,
  KvStatus,
  type KvWhoamiRes,
} from "../gen/kv.ts";
import type { Access, Names } from "../model/access.ts";
import { isWrite, type KvName, nameOf, PROCEDURES, type Touched } from "../procedures.ts";
import { refusal, statusOfAnswer } from "../refusal.ts";
import { withHandlers } from "./guard.ts";

/** The rights that a server knows. */
export interface KnownRights {
  readonly access: Access;
  /** Resolves with true once the server has all acknowledged writes, or false if it cannot get them. */
  catchUp(): Promise<boolean>;
  readonly header: KvHeader;
  /** Of the other servers that call this one. Default: none. */
  readonly peerAddresses?: readonly string[];
}

const NOBODY: Names = new Set();
const REVOKED = "the certificate was revoked";
const NAMES = new WeakMap<X509Certificate, Names>();
const SERIALS = new WeakMap<X509Certificate, readonly string[]>();

/** Of a certificate and of its issuers. */
function serialsOf(shown: X509Certificate): readonly string[] {
  if (!SERIALS.has(shown))
    SERIALS.set(
      shown,
      [shown, ...sentWith(shown)].map(({ serialNumber }) => serialName(serialNumber)),
    );
  return SERIALS.get(shown)!;
}

export function isRevoked(known: KnownRights | null, shown: X509Certificate | undefined): boolean {
  if (known === null || known.access.revoked.size === 0 || shown === undefined) return false;
  return serialsOf(shown).some((serial) => known.access.revoked.has(serial));
}

/** The certificates that this server and those at these addresses show now. */
export type CertificatesInUse = (
  addresses: readonly string[],
) => Promise<(readonly [whose: string, X509Certificate])[]>;

/**
 * Wraps the KV program so that each call needs the rights to what it touches.
 *
 * Rights are checked before a call is handled, and again if they change before its reply is written, so a slow
 * read or a long poll never shows what its caller may no longer see. A write carries the version of the rights it
 * was checked against, and is not applied after a later version. The server catches up before it denies a call,
 * so a right granted before the call always counts.
 *
 * @param known  null: the server takes part in no cluster, and answers nothing that needs a right
 */
export function withRights(
  service: RpcService,
  known: () => KnownRights | null,
  inUse: CertificatesInUse = async () => [],
): RpcService {
  return withHandlers(service, (proc, row) => {
    const name = nameOf(proc)!;
    const handler = forCaller(name, row.handler, known);
    const { route } = PROCEDURES[name];
    const touches = PROCEDURES[name].touches as (args: unknown) => Touched;
    const isChange = name === "changeAccess";
    const isWritten = isWrite(name);
    const problem = (member: KnownRights, args: unknown, context: CallContext): string | undefined => {
      const { access } = member;
      if (isRevoked(member, context.tls?.peerCertificate)) return REVOKED;
      if (access.isOpen && !isChange) return undefined;
      const caller = namesOf(context);
      if (isChange && caller.size === 0) return "rights belong to certificates: call with one";
      return access.isOpen ? undefined : missingIn(access, touches(args), caller);
    };
    const require = (member: KnownRights, args: unknown, context: CallContext): void => {
      const found = problem(member, args, context);
      const authStat = found === REVOKED ? AuthStat.AUTH_BADCRED : AuthStat.AUTH_TOOWEAK;
      if (found !== undefined) throw new CallRefusal(found, { authStat });
    };
    const read = (member: KnownRights, args: unknown, context: CallContext): unknown => {
      const { version } = member.access;
      const returned: unknown = handler(args, context);
      if (!isPromise(returned)) return returned;
      const look = (): void => {
        if (member.access.version !== version) require(member, args, context);
      };
      return returned.then((result: unknown) => seeResult(result, look));
    };
    const revoke = async (member: KnownRights, args: unknown, context: CallContext): Promise<unknown> => {
      const refused = await lockOut(member, args as KvChangeAccessArgs, context, inUse);
      require(member, args, context);
      return refused ?? handler(args, context);
    };
    const answer = (member: KnownRights, args: unknown, context: CallContext): unknown => {
      if (!isWritten) return read(member, args, context);
      const revokes =
        isChange && (args as KvChangeAccessArgs).granted.some(({ who }) => who.startsWith("cert:"));
      return revokes ? revoke(member, args, context) : handler(args, context);
    };
    const answerWhenCurrent = async (
      member: KnownRights,
      args: unknown,
      context: CallContext,
    ): Promise<unknown> => {
      if (!(await member.catchUp()))
        return { header: member.header, result: refusal(KvStatus.KV_UNAVAILABLE) };
      require(member, args, context);
      return answer(member, args, context);
    };
    return (args, context) => {
      const member = known();
      if (member === null) return handler(args, context);
      // The leader does not check forwarded calls again.
      const isDoneElsewhere = route === "leader" && touches(args).cluster === true;
      const mayBeBehind = isDoneElsewhere && (!member.access.isOpen || context.tls !== undefined);
      const isAllowed = !mayBeBehind && problem(member, args, context) === undefined;
      return isAllowed ? answer(member, args, context) : answerWhenCurrent(member, args, context);
    };
  });
}

type Handler = (args: unknown, context: CallContext) => unknown;

/** Engines do not know who calls, and two answers depend on that. */
function forCaller(name: KvName, handler: Handler, known: () => KnownRights | null): Handler {
  if (name === "whoami")
    return async (args, context) => {
      const res = (await handler(args, context)) as KvWhoamiRes;
      const ok = known()?.access.of(namesOf(context));
      return statusOfAnswer(res) === KvStatus.KV_OK && ok !== undefined
        ? { ...res, result: { ...res.result, ok } }
        : res;
    };
  if (name !== "entries") return handler;
  return (args, context) => {
    const access = known()?.access;
    if (access?.isOpen === true || access?.mayAdminister(namesOf(context)) === true)
      return handler(args, context);
    const asked = args as KvEntriesArgs;
    return handler({ ...asked, flags: asked.flags & ~KV_WITH_LEASE_NAMES }, context);
  };
}

/** The refusal of a revocation that would shut out the caller or a server: without a majority, nobody could undo it. */
async function lockOut(
  member: KnownRights,
  { granted }: KvChangeAccessArgs,
  { tls }: CallContext,
  inUse: CertificatesInUse,
): Promise<unknown> {
  const isMeant = (shown: X509Certificate | undefined): boolean =>
    shown !== undefined && granted.some(({ who }) => serialsOf(shown).includes(who));
  const whose = isMeant(tls?.peerCertificate)
    ? "the caller's own"
    : (await inUse(member.peerAddresses ?? [])).find(([, shown]) => isMeant(shown))?.[0];
  if (whose === undefined) return undefined;
  const message = `that certificate is ${whose}: replace it first`;
  return { header: member.header, result: refusal(KvStatus.KV_INVALID, message) };
}

function namesOf({ tls }: CallContext): Names {
  const certificate = tls?.peerCertificate;
  if (certificate === undefined) return NOBODY;
  const found = NAMES.get(certificate) ?? namesIn(certificate);
  NAMES.set(certificate, found);
  return found;
}

function namesIn(certificate: X509Certificate): Names {
  const holder = holderOf(certificate);
  if (holder === undefined) return NOBODY;
  return new Set([`user:${holder.user}`, ...holder.groups.map((group) => `group:${group}`)]);
}

/** Why the call is denied; undefined if it is allowed. */
function missingIn(
  access: Access,
  { open, reads, writes, forWriters, cluster }: Touched,
  names: Names,
): string | undefined {
  if (open === true) return undefined;
  const isDeclared = reads !== undefined || writes !== undefined || forWriters === true || cluster === true;
  if (!isDeclared) return "nothing says what this procedure is about";
  if (cluster === true && !access.mayAdminister(names)) return "it takes an administrator";
  if (forWriters === true && !access.mayWriteSomeKey(names)) return "no right to write any key";
  for (const span of reads ?? [])
    if (access.gapIn(span, KV_MAY_READ, names) !== undefined) return "no right to read that";
  for (const span of writes ?? [])
    if (access.gapIn(span, KV_MAY_WRITE, names) !== undefined) return "no right to write that";
  return undefined;
}
