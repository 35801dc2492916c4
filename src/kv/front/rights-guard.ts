import type { X509Certificate } from "node:crypto";
import { parseAddress } from "../../oncrpc/address.ts";
import { CallRefusal } from "../../oncrpc/dispatch/call-refusal.ts";
import { AuthStat } from "../../oncrpc/gen/rpc.ts";
import { isPromise, seeResult } from "../../oncrpc/late-result.ts";
import type { CallContext, RpcService } from "../../oncrpc/procedure.ts";
import { isForHost } from "../../oncrpc/tls/certificate-host.ts";
import { encodeXdr } from "../../xdr/index.ts";
import {
  KV_MAY_READ,
  KV_MAY_WRITE,
  type KvChangeAccessArgs,
  type KvHeader,
  type KvIdentityRes,
  KvStatus,
  type KvWhoamiRes,
  kvChangeAccessArgsCodec,
} from "../gen/kv.ts";
import { isOfServer } from "../platform/certs/certificate.ts";
import { BY_URI } from "../platform/certs/identity.ts";
import { conditionOf, withoutCondition } from "../protocol/access-condition.ts";
import type { AnyHandler } from "../protocol/handlers.ts";
import { type Access, type Names, RIGHTS_CHANGED } from "../protocol/model/access.ts";
import { UNKNOWN_ACCESS } from "../protocol/model/first-rules.ts";
import type { KvProcedure, Touched } from "../protocol/procedure-row.ts";
import { nameOf, PROCEDURES } from "../protocol/procedures.ts";
import { refusal, statusOfAnswer } from "../protocol/refusal.ts";
import { isUriUsers } from "../protocol/uri-users.ts";
import { namesOf, reportIdentity } from "./caller-names.ts";
import { withHandlers } from "./guard.ts";

/** The cluster's permissions, as far as this server has applied them. */
export interface KnownRights {
  readonly access: Access;
  /** Resolves with true once the server has all acknowledged writes, or false if it cannot get them. */
  catchUp(): Promise<boolean>;
  readonly header: KvHeader;
  /** The addresses of the other servers in the cluster. Default: none. */
  readonly peerAddresses?: readonly string[];
}

const REVOKED = "the certificate was revoked";
const LAST_ADMINISTRATOR =
  "this change would lock out the last administrator, whose group or common name is denied admin; first grant admin to another user or group";
const RENAMES_CALLER =
  "this change would give the caller's certificate another user or none, without the admin permission; first grant admin to its new user, or use another certificate";

/** The questions about certificates that the guard needs answered. */
export interface CertificateChecks {
  /** Whether a peer's certificate, or a CA above it, is revoked. */
  isRevoked(shown: X509Certificate): boolean;
  /** The serial numbers of a certificate and of every CA above it, as `cert:SERIAL`. */
  serialsOf(shown: X509Certificate): readonly string[];
  /** The certificates that this server and the servers at these addresses present now. */
  inUse(addresses: readonly string[]): Promise<CertificateInUse[]>;
}

export type CertificateInUse = readonly [owner: string, certificate: X509Certificate];

/**
 * Wraps the KV program so that each call needs the rights to what it touches.
 *
 * Rights are checked before a call is handled, and again if they change before its reply is written, so a slow
 * read or a long poll never shows what its caller may no longer see. A write carries the version of the rights it
 * was checked against, and is not applied after a later version. The server catches up before it denies a call,
 * so a right granted before the call always counts. A known revocation applies even if the server cannot catch up.
 *
 * @param known  returns null while the server is in no cluster, and so answers no call that needs a permission
 * @param certificates  undefined if the server runs without TLS
 */
export function withRights(
  service: RpcService,
  known: () => KnownRights | null,
  certificates?: CertificateChecks,
): RpcService {
  return withHandlers(service, (proc, row) => {
    const procedure = PROCEDURES[nameOf(proc)!] as AnyProcedure;
    const isChange = procedure.accessControl === "changes";
    const handler = isChange
      ? conditional(row.handler as AnyHandler, known)
      : forCaller(procedure, row.handler, known);
    const { permissions = procedure.touches } = procedure;
    const isWritten = procedure.route === "log";
    const problem = (member: KnownRights, args: unknown, context: CallContext): string | undefined => {
      const { access } = member;
      const shown = context.tls?.peerCertificate;
      if (shown !== undefined && certificates?.isRevoked(shown)) return REVOKED;
      if (access.isOpen && !isChange) return undefined;
      if (procedure.isOpenToMembers && isOfPeer(shown, member)) return undefined;
      if (isChange && !hasUser(context, access, args as KvChangeAccessArgs))
        return "changing permissions requires a client certificate";
      return access.isOpen ? undefined : missingIn(access, permissions(args), namesOf(context, access));
    };
    const require = (member: KnownRights, args: unknown, context: CallContext): void => {
      const found = problem(member, args, context);
      const authStat = found === REVOKED ? AuthStat.AUTH_BADCRED : AuthStat.AUTH_TOOWEAK;
      if (found !== undefined) throw new CallRefusal(found, { authStat });
    };
    const read = (member: KnownRights, args: unknown, context: CallContext): unknown => {
      const checked = member.access.all;
      const returned: unknown = handler(args, context);
      const look = (): void => {
        if (member.access.all !== checked) require(member, args, context);
      };
      if (!isPromise(returned)) return seeResult(returned, look);
      return returned.then((result: unknown) => seeResult(result, look));
    };
    const revoke = async (member: KnownRights, args: unknown, context: CallContext): Promise<unknown> => {
      const refused =
        certificates && (await lockOut(member, args as KvChangeAccessArgs, context, certificates));
      require(member, args, context);
      return refused ?? handler(args, context);
    };
    const answer = (member: KnownRights, args: unknown, context: CallContext): unknown => {
      if (!isWritten) return read(member, args, context);
      if (!isChange) return handler(args, context);
      const change = withoutCondition(args as KvChangeAccessArgs);
      const loss = lossOfAdmin(member.access, change, context);
      if (loss !== undefined) return { header: member.header, result: refusal(KvStatus.KV_INVALID, loss) };
      const revokes = change.granted.some(({ who }) => who.startsWith("cert:"));
      return revokes ? revoke(member, args, context) : handler(args, context);
    };
    const answerWhenCurrent: typeof answer = async (member, args, context) => {
      if (!(await member.catchUp()) && problem(member, args, context) !== REVOKED)
        return { header: member.header, result: refusal(KvStatus.KV_UNAVAILABLE) };
      const allowed = narrowed(procedure, args, member.access, namesOf(context, member.access));
      require(member, allowed, context);
      return answer(member, allowed, context);
    };
    return (args, context) => {
      const member = known();
      if (member === null) return handler(args, context);
      const isAllowed =
        !mustCatchUp(procedure, args, context, member) && problem(member, args, context) === undefined;
      return isAllowed ? answer(member, args, context) : answerWhenCurrent(member, args, context);
    };
  });
}

/**
 * Whether the caller of a change has a user. A URI counts in the change that turns URI users on, because a cluster whose
 * CA issues no common names could otherwise never get its first administrator.
 */
function hasUser(context: CallContext, access: Access, { granted }: KvChangeAccessArgs): boolean {
  return namesOf(context, access).size > 0 || (granted.some(isUriUsers) && namesOf(context, BY_URI).size > 0);
}

/** Returns the reason to refuse a change after which the cluster may have no usable administrator. */
function lossOfAdmin(access: Access, change: KvChangeAccessArgs, context: CallContext): string | undefined {
  const next = access.after(change);
  if (next === undefined || next.isOpen) return undefined;
  const caller = namesOf(context, next);
  // The setting can rename every administrator, and only the caller's certificate is known here.
  if (next.hasUriUsers !== access.hasUriUsers) return next.mayAdminister(caller) ? undefined : RENAMES_CALLER;
  return next.locksOutLastAdministrator(caller) ? LAST_ADMINISTRATOR : undefined;
}

/** Whether a certificate is that of another member. Such a certificate can already read the whole store through Raft. */
function isOfPeer(shown: X509Certificate | undefined, { peerAddresses = [] }: KnownRights): boolean {
  if (shown === undefined || !isOfServer(shown)) return false;
  return peerAddresses.some((address) => isForHost(shown, parseAddress(address).host));
}

/** Limits a call to the keys that its caller may read, if the procedure supports that and there are such keys. */
function narrowed(
  { narrowedTo, touches }: AnyProcedure,
  args: unknown,
  access: Access,
  caller: Names,
): unknown {
  if (narrowedTo === undefined || access.isOpen) return args;
  const { reads = [] } = touches(args);
  const readable = reads.flatMap((span) => access.readableParts(span, caller));
  return readable.length === 0 ? args : narrowedTo(args, readable);
}

/** Whether the call must be checked against the latest rights, even if those that this server knows allow it. */
function mustCatchUp(
  { accessControl, route, touches }: AnyProcedure,
  args: unknown,
  context: CallContext,
  { access }: KnownRights,
): boolean {
  if (accessControl === "changes") return (conditionOf(args as KvChangeAccessArgs) ?? 0) > access.version;
  if (accessControl !== undefined && access === UNKNOWN_ACCESS) return true;
  // An administrative call that is forwarded needs the latest permissions here, because the leader does not check it
  // again.
  const isDoneElsewhere = route === "leader" && touches(args).cluster === true;
  return isDoneElsewhere && (!access.isOpen || context.tls !== undefined);
}

type AnyProcedure = KvProcedure<unknown, unknown>;
type Handler = (args: unknown, context: CallContext) => unknown;

/**
 * Wraps the handler that changes permissions, to check the version that the request expects and then strip that
 * condition. The engine does not need it, because it applies no write after the permissions have changed again.
 */
function conditional(handler: AnyHandler, known: () => KnownRights | null): Handler {
  return (args, context) => {
    const member = known();
    const version = conditionOf(args as KvChangeAccessArgs);
    if (version === undefined) return handler(args, context);
    if (member !== null && version !== member.access.version)
      return { header: member.header, result: refusal(KvStatus.KV_CONFLICT, RIGHTS_CHANGED) };
    const change = withoutCondition(args as KvChangeAccessArgs);
    return handler(change, {
      peer: context.peer,
      onGone: (listener) => context.onGone(listener),
      argBytes: encodeXdr(kvChangeAccessArgsCodec, change),
    });
  };
}

/** Adapts a handler whose result depends on the caller, because engines do not know the caller's identity. */
function forCaller(
  { accessControl, withoutAdmin, isOpenToMembers }: AnyProcedure,
  handler: Handler,
  known: () => KnownRights | null,
): Handler {
  if (accessControl === "reportsCaller")
    return async (args, context) => {
      const res = (await handler(args, context)) as KvWhoamiRes;
      const access = known()?.access;
      return withResult(res, access?.of(namesOf(context, access)));
    };
  if (accessControl === "reportsIdentity")
    return async (args, context) => {
      const res = (await handler(args, context)) as KvIdentityRes;
      const access = known()?.access;
      const certificate = context.tls?.peerCertificate;
      return withResult(res, access && certificate && reportIdentity(certificate, access));
    };
  if (withoutAdmin === undefined) return handler;
  return (args, context) => {
    const member = known();
    if (member === null) return handler(withoutAdmin(args), context);
    const { access } = member;
    const seesAll =
      access.isOpen ||
      access.mayAdminister(namesOf(context, access)) ||
      (isOpenToMembers && isOfPeer(context.tls?.peerCertificate, member));
    return handler(seesAll ? args : withoutAdmin(args), context);
  };
}

/** Replaces the result of a successful response, if there is a replacement. */
function withResult(res: KvWhoamiRes | KvIdentityRes, ok: object | undefined): unknown {
  const isReplaced = statusOfAnswer(res) === KvStatus.KV_OK && ok !== undefined;
  return isReplaced ? { ...res, result: { ...res.result, ok } } : res;
}

/** Refuses to revoke the certificate of the caller or of a server. Without a quorum, nobody could undo that. */
async function lockOut(
  member: KnownRights,
  { granted }: KvChangeAccessArgs,
  { tls }: CallContext,
  certificates: CertificateChecks,
): Promise<unknown> {
  const isMeant = (shown: X509Certificate | undefined): boolean =>
    shown !== undefined && granted.some(({ who }) => certificates.serialsOf(shown).includes(who));
  const owner = isMeant(tls?.peerCertificate)
    ? "the caller"
    : (await certificates.inUse(member.peerAddresses ?? [])).find(([, shown]) => isMeant(shown))?.[0];
  if (owner === undefined) return undefined;
  const message = `revoking this certificate would lock out ${owner}; first switch ${owner} to a certificate that this revocation does not cover`;
  return { header: member.header, result: refusal(KvStatus.KV_INVALID, message) };
}

/** Why the call is denied; undefined if it is allowed. */
function missingIn(
  access: Access,
  { open, reads, writes, forWriters, cluster }: Touched,
  names: Names,
): string | undefined {
  if (open === true) return undefined;
  const isDeclared = reads !== undefined || writes !== undefined || forWriters === true || cluster === true;
  if (!isDeclared) return "this procedure does not declare the permissions that it requires";
  if (cluster === true && !access.mayAdminister(names)) return "the admin permission is required";
  if (forWriters === true && !access.mayWriteSomeKey(names))
    return "permission to write at least one key is required";
  for (const span of reads ?? [])
    if (access.gapIn(span, KV_MAY_READ, names) !== undefined) return "no permission to read these keys";
  for (const span of writes ?? [])
    if (access.gapIn(span, KV_MAY_WRITE, names) !== undefined) return "no permission to write these keys";
  return undefined;
}
