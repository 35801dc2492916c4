import type { X509Certificate } from "node:crypto";
import { parseAddress } from "../../../oncrpc/address.ts";
import { CallRefusal } from "../../../oncrpc/dispatch/call-refusal.ts";
import { AuthStat } from "../../../oncrpc/gen/rpc.ts";
import type { CallContext, RpcService } from "../../../oncrpc/procedure.ts";
import { isForHost } from "../../../oncrpc/tls/certificate-host.ts";
import { withHandlers } from "../../front/guard.ts";
import type { RaftHeader, RaftHelloArgs, RaftServer } from "../../gen/raft.ts";
import { isOfServer } from "../../platform/certs/certificate.ts";

/**
 * The arguments that identify the calling server. Most calls have a `header`. A server that is not known yet sends
 * `self` or `server` instead.
 */
type CallerIdentity =
  { readonly header?: RaftHeader; readonly self?: RaftServer; readonly server?: number } | undefined;

/**
 * Adds certificate checks to the Raft program. A caller must show the certificate of the server that it claims to be.
 * Calls without TLS pass here, because an earlier check decides whether they are allowed.
 *
 * Any server may ask for the member list, but only a certificate for a known member's host may supply one.
 *
 * @param members  every server that `Membership` accepts calls from; the handlers reject all other ids
 */
export function forServers(
  service: RpcService,
  members: () => readonly RaftServer[],
  isRevoked: (shown: X509Certificate) => boolean,
): RpcService {
  const known = new WeakMap<X509Certificate, Set<string>>();
  return withHandlers(service, (proc, { handler }) => (args: CallerIdentity, context: CallContext) => {
    const certificate = context.tls?.peerCertificate;
    if (proc === 0 || certificate === undefined) return handler(args, context);
    if (isRevoked(certificate)) throw invalidCertificate("it was revoked", AuthStat.AUTH_BADCRED);
    const server = args?.header?.from ?? args?.server;
    const address = args?.self?.address ?? members().find((member) => member.server === server)?.address;
    const names = known.get(certificate) ?? new Set();
    if (!names.has(address ?? "")) {
      if (!isOfServer(certificate)) throw invalidCertificate("it is not a server certificate");
      if (address !== undefined && !isForHost(certificate, parseAddress(address).host))
        throw invalidCertificate(`it is not for ${address}`);
      known.set(certificate, names.add(address ?? ""));
    }
    const isFromNonMember = args?.self !== undefined && !isMemberCertificate(certificate, members());
    return handler(isFromNonMember ? withoutMemberList(args as RaftHelloArgs) : args, context);
  });
}

function isMemberCertificate(certificate: X509Certificate, members: readonly RaftServer[]): boolean {
  return members.some(({ address }) => isForHost(certificate, parseAddress(address).host));
}

/** Empties the member list of a hello. A list with index 0 is never newer than the receiver's, so it is ignored. */
function withoutMemberList(hello: RaftHelloArgs): RaftHelloArgs {
  return { ...hello, cluster: { id: hello.cluster.id, index: 0, members: [], lastServer: 0 } };
}

function invalidCertificate(problem: string, authStat: AuthStat = AuthStat.AUTH_TOOWEAK): CallRefusal {
  return new CallRefusal(`the certificate is not valid for a server: ${problem}`, { authStat });
}
