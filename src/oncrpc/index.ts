/**
 * ONC RPC version 2 (RFC 5531): a client and a server for the code that `rpcgen-ts` generates. Start reading at
 * procedure.ts, which defines the shared types, and then client/client.ts or server/server.ts.
 *
 * ```ts
 * const server = new RpcServer({ services: [kvV1Service(handlers)] });
 * const { host, port } = await server.listen({ port: 9001 });
 *
 * const rpc = new RpcClient(tcpTransport({ host, port }));
 * const kv = new KvV1Client(rpc);
 * ```
 */

import "../base/require-node.ts";

export { formatAddress, type HostPort, parseAddress } from "./address.ts";
export { type AuthSysCredential, authSys } from "./auth-sys.ts";
export type { BackoffOptions } from "./client/backoff.ts";
export { RpcClient, type RpcClientOptions, type RpcClientStats } from "./client/client.ts";
export type { ClientState } from "./client/client-link.ts";
export type { OnConnectionError } from "./contain.ts";
export type { AuthAcceptance, Authenticate, AuthRequest } from "./dispatch/authenticate.ts";
export { CallRefusal, type RefusedWith } from "./dispatch/call-refusal.ts";
export type { FailedCall } from "./dispatch/dispatcher.ts";
export type { GssServerOptions } from "./dispatch/gss-gate.ts";
export type { DroppedCall } from "./dropped-calls.ts";
export * from "./errors.ts";
export { AcceptStat, AuthFlavor, AuthStat, type OpaqueAuth, RejectStat } from "./gen/rpc.ts";
export { GssCaller, type GssCallerOptions } from "./gss/gss-caller.ts";
export {
  type GssContext,
  GssError,
  type GssIdentity,
  type GssProtection,
  type GssStep,
} from "./gss-context.ts";
export { type InterceptedCall, type Interceptor, interceptCaller, interceptService } from "./intercept.ts";
export { RecordReader, type RecordReaderOptions } from "./message/record-reader.ts";
export type {
  CallContext,
  CallOptions,
  Credential,
  Handler,
  Procedure,
  RpcCaller,
  RpcSender,
  RpcService,
  SendOptions,
  ServiceProcedure,
  TransportKind,
} from "./procedure.ts";
export { type BoundTarget, boundTransport } from "./rpcbind/bound-transport.ts";
export { type BoundUdpTarget, boundUdp } from "./rpcbind/bound-udp.ts";
export { broadcast, discover } from "./rpcbind/broadcast.ts";
export {
  connectRpcbind,
  type RpcbindAddress,
  RpcbindConnection,
  rpcbindTransport,
} from "./rpcbind/connect-rpcbind.ts";
export { type RpcbindRegistration, registerWithRpcbind, type ServedProgram } from "./rpcbind/register.ts";
export type {
  BoundProgram,
  PassedReply,
  Registration,
  TransportAddress,
} from "./rpcbind/registration.ts";
export { RpcbindClient, type RpcbindClientOptions } from "./rpcbind/rpcbind-client.ts";
export type {
  LookupCount,
  PassedCallCount,
  RpcbindStatistics,
  VersionStatistics,
} from "./rpcbind/rpcbind-statistics.ts";
export { type RunningRpcServer, type ServeRpcOptions, serveRpc } from "./rpcbind/serve-rpc.ts";
export {
  type LocalPath,
  parseUniversalAddress,
  type ServiceAddress,
  toUniversalAddress,
} from "./rpcbind/universal-address.ts";
export { RPCBIND_SOCKET } from "./rpcbind/well-known.ts";
export type { RpcConnection, ServeOptions } from "./server/rpc-connection.ts";
export { RpcServer, type RpcServerOptions, type RpcServerStats } from "./server/server.ts";
export { DEFAULT_SERVER_LIMITS, type ServerLimits } from "./server/server-limits.ts";
export type { ByteStream, ByteStreamReceiver, ClientTransport } from "./stream/byte-stream.ts";
export { duplexStream, streamTransport } from "./stream/duplex-stream.ts";
export type { InheritedSocket } from "./stream/inherited-socket.ts";
export type { LocalEnd } from "./stream/local-end.ts";
export { type MemoryStreamOptions, memoryStreamPair, memoryTransport } from "./stream/memory-stream.ts";
export type { TcpKeepAlive } from "./stream/tcp-keepalive.ts";
export { type TcpOptions, tcpTransport } from "./stream/tcp-stream.ts";
export { unixTransport } from "./stream/unix-stream.ts";
export type { ClientPolicyOptions } from "./tls/client-policy.ts";
export type { Pem, TlsCommonOptions, TlsIdentity } from "./tls/tls-identity.ts";
export type { TlsServerOptions } from "./tls/tls-offer.ts";
export { type TlsClientOptions, tlsTransport } from "./tls/tls-transport.ts";
export type { AlpnRule, TlsOutcome, TlsSession } from "./tls-session.ts";
export type { BroadcastOptions, BroadcastReply } from "./udp/broadcast-call.ts";
export type { DuplicateCacheLimits } from "./udp/duplicate-cache.ts";
export type { RetransmissionOptions } from "./udp/retransmission.ts";
export { RpcUdpClient, type RpcUdpClientOptions, type RpcUdpClientStats } from "./udp/udp-client.ts";
export type { UdpLimits, UdpListenOptions } from "./udp/udp-limits.ts";
export type { UdpServerStats } from "./udp/udp-listener.ts";
export type { UdpOrigin, UdpTarget } from "./udp/udp-target.ts";
