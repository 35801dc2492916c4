import type { X509Certificate } from "node:crypto";
import { CallRefusal } from "../../oncrpc/dispatch/call-refusal.ts";
import { AuthStat } from "../../oncrpc/gen/rpc.ts";
import { isPromise, seeResult } from "../../oncrpc/late-result.ts";
import type { CallContext, RpcService } from "../../oncrpc/procedure.ts";
import { holderOf, serialName } from "../certs/certificate.ts";
import { KV_MAY_READ, KV_MAY_WRITE, type KvChangeAccessArgs, type KvHeader, KvStatus } from "../gen/kv.ts";
import type { Access, Names } from "../model/access.ts";
import { isWrite, nameOf, PROCEDURES, type Touched } from "../procedures.ts";
import { refusal } from "../refusal.ts";
import { withHandlers } from "./guard.ts";

/** The rights that a server knows. */
export interface KnownRights {
  readonly access: Access;
  /** Resolves with true once the server has all acknowledged writes, or false if it cannot get them. */
  catchUp(): Promise<boolean>;
  readonly header: KvHeader;
}

const NOBODY: Names = new Set();
const REVOKED = "the certificate was revoked";
const SERIALS = new WeakMap<X509Certificate, string>();

export function isRevoked(known: KnownRights | null, shown: X509Certificate | undefined): boolean {
  if (known === null || known.access.revoked.size === 0 || shown === undefined) return false;
  if (!SERIALS.has(shown)) SERIALS.set(shown, serialName(shown.serialNumber));
  return known.access.revoked.has(SERIALS.get(shown)!);
}

/**
 * Wraps the KV program so that each call needs the rights to what it touches.
 *
 * Rights are checked before a call is handled, and again if they change before its reply is written, so a slow
 * read or a long poll never shows what its caller may no longer see. A write carries the version of the rights it
 * was checked against, and is not applied after a later version. The server catches up before it denies a call,
 * so a right granted before the call always counts.
 *
 * @param known  null: the server takes part in no cluster, and answers nothing that needs a right
 * @param own  the certificate of this server
 */
export function withRights(
  service: RpcService,
  known: () => KnownRights | null,
  own: () => X509Certificate | undefined = () => undefined,
): RpcService {
  const names = new WeakMap<X509Certificate, Names>();
  const namesOf = ({ tls }: CallContext): Names => {
    const certificate = tls?.peerCertificate;
    if (certificate === undefined) return NOBODY;
    const found = names.get(certificate) ?? namesIn(certificate);
    names.set(certificate, found);
    return found;
  };
  return withHandlers(service, (proc, { handler }) => {
    const name = nameOf(proc)!;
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
    const answer = (member: KnownRights, args: unknown, context: CallContext): unknown =>
      isWritten
        ? ((isChange ? lockOut(member, args, context.tls?.peerCertificate, own()) : undefined) ??
          handler(args, context))
        : read(member, args, context);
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

/** The refusal of a call that would revoke a certificate of its own connection. Servers often share theirs. */
function lockOut({ header }: KnownRights, args: unknown, ...inUse: (X509Certificate | undefined)[]): unknown {
  const names = inUse.map((certificate) => certificate && serialName(certificate.serialNumber));
  const found = (args as KvChangeAccessArgs).granted.find(({ who }) => names.includes(who));
  if (found === undefined) return undefined;
  const whose = found.who === names[0] ? "the caller's own" : "this server's";
  return { header, result: refusal(KvStatus.KV_INVALID, `that certificate is ${whose}: replace it first`) };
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
