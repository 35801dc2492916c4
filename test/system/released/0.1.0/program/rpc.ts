/** Uses everything that `sundial-kv/oncrpc` exports but for TLS and rpcbind; with code that `rpcgen-ts` made of zoo.x. */
import assert from "node:assert/strict";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duplex } from "node:stream";
import {
  AcceptStat,
  type AuthAcceptance,
  type Authenticate,
  AuthFlavor,
  type AuthRequest,
  AuthStat,
  type BackoffOptions,
  type ByteStream,
  type ByteStreamReceiver,
  type CallContext,
  type CallOptions,
  CallRefusal,
  type ClientState,
  type ClientTransport,
  type Credential,
  DEFAULT_SERVER_LIMITS,
  type DuplicateCacheLimits,
  duplexStream,
  type FailedAcceptStat,
  type FailedCall,
  formatAddress,
  type Handler,
  type HostPort,
  type MemoryStreamOptions,
  memoryStreamPair,
  memoryTransport,
  type OpaqueAuth,
  type Procedure,
  parseAddress,
  RecordReader,
  type RecordReaderOptions,
  type RefusedWith,
  RejectStat,
  type RetransmissionOptions,
  RpcAcceptedError,
  type RpcAcceptedErrorCode,
  RpcAddressError,
  type RpcCaller,
  RpcCancelledError,
  type RpcCancelledErrorCode,
  RpcClient,
  type RpcClientOptions,
  type RpcClientStats,
  type RpcConnection,
  RpcDeniedError,
  type RpcDeniedErrorCode,
  RpcError,
  type RpcErrorCode,
  RpcProtocolError,
  type RpcProtocolErrorCode,
  type RpcSender,
  RpcServer,
  type RpcServerOptions,
  type RpcServerStats,
  type RpcService,
  RpcTimeoutError,
  RpcTransportError,
  type RpcTransportErrorCode,
  RpcUdpClient,
  type RpcUdpClientOptions,
  type RpcUdpClientStats,
  type ServerLimits,
  type ServiceProcedure,
  streamTransport,
  type TransportKind,
  tcpTransport,
  type UdpLimits,
  type UdpListenOptions,
  type UdpServerStats,
  unixTransport,
  type VersionRange,
} from "sundial-kv/oncrpc";
import { int32Codec } from "sundial-kv/xdr";
import { ZOO_INT, ZooV1Client, type ZooV1Handlers, zooV1Service } from "./zoo.ts";

const GUEST: Credential = {
  flavor: "sys",
  stamp: 1,
  machineName: "guest",
  uid: 1,
  gid: 1,
  gids: [],
};
const CALL: CallOptions = { timeoutMs: 10_000, signal: new AbortController().signal };

/** Guests may not subtract. */
const authenticate: Authenticate = ({ credential, proc }: AuthRequest): AuthStat | AuthAcceptance => {
  const verifier: OpaqueAuth = { flavor: AuthFlavor.AUTH_NONE, body: new Uint8Array() };
  return credential.flavor === "sys" && proc === 3 ? AuthStat.AUTH_TOOWEAK : { credential, verifier };
};

const DOUBLE: Procedure<number, number> = {
  name: "DOUBLE",
  prog: 0x20000099,
  vers: 1,
  proc: 1,
  args: int32Codec,
  result: int32Codec,
};
const double: Handler<number, number> = (value, { transport, peer, xid, caller, argBytes }: CallContext) => {
  const kind: TransportKind = transport;
  const back: (RpcCaller & RpcSender) | undefined = caller;
  assert.ok(peer !== "" && xid >= 0 && argBytes.length === 4 && (kind === "udp") === (back === undefined));
  const refused: RefusedWith = { acceptStat: AcceptStat.GARBAGE_ARGS };
  if (value === 0) throw new CallRefusal("there is nothing to double", refused);
  return value * 2;
};
const served: ServiceProcedure<number, number> = { procedure: DOUBLE, handler: double };
const doubling: RpcService = {
  name: "DOUBLING",
  prog: DOUBLE.prog,
  vers: 1,
  procedures: new Map([[1, served]]),
};

/** Every procedure answers with what it was given. */
const echo = new Proxy({} as ZooV1Handlers, { get: () => (args: unknown) => args, has: () => true });

export async function useRpc(): Promise<void> {
  const failed: FailedCall[] = [];
  const limits: Partial<ServerLimits> = { ...DEFAULT_SERVER_LIMITS, callTimeoutMs: 20_000 };
  const options: RpcServerOptions = {
    services: [zooV1Service(echo), doubling],
    limits,
    xdr: { depthLimit: 32 },
    authenticate,
    onHandlerError: (_, call) => failed.push(call),
  };
  const server = new RpcServer(options);
  const path = join(tmpdir(), `sundial-program-${process.pid}.sock`);
  await server.listenUnix(path);
  const address: HostPort = await server.listen({ host: "127.0.0.1", port: 0 });
  assert.deepEqual(parseAddress(formatAddress(address.host, address.port)), address);
  const memory: MemoryStreamOptions = { peer: "memory", chunkBytes: 3, windowBytes: 1_000 };
  const transports: ClientTransport[] = [
    tcpTransport(address),
    unixTransport(path),
    memoryTransport((stream) => server.serve(stream), memory),
    streamTransport(overDuplex(server)),
  ];
  for (const transport of transports) await call(transport);
  await callOverUdp(server);
  await refuse(address);
  const stats: RpcServerStats = server.stats;
  const udp: Readonly<UdpServerStats> = stats.udp;
  assert.ok(stats.connectionsAccepted >= 4 && udp.calls >= 2);
  assert.deepEqual(failed, []);
  await server.close();
}

function overDuplex(server: RpcServer): ByteStream {
  const [near, far] = memoryStreamPair();
  const connection: RpcConnection | undefined = server.serve(far);
  assert.ok(connection?.isOpen);
  const duplex = new Duplex({
    read: () => near.resume(),
    write: (chunk: Uint8Array, _, done) => {
      near.write(Uint8Array.from(chunk));
      done();
    },
    final: (done) => {
      near.end();
      done();
    },
  });
  const receiver: ByteStreamReceiver = {
    onData: (chunk) => duplex.push(Uint8Array.from(chunk)),
    onDrain: () => {},
    onEnd: () => duplex.push(null),
    onClose: () => duplex.destroy(),
  };
  near.start(receiver);
  return duplexStream(duplex, "a duplex");
}

async function call(transport: ClientTransport): Promise<void> {
  const backoff: BackoffOptions = { minMs: 1, maxMs: 10 };
  const options: RpcClientOptions = { timeoutMs: 10_000, backoff, credential: { flavor: "none" } };
  const rpc = new RpcClient(transport, options);
  const before: ClientState = rpc.state;
  assert.equal(before, "idle");
  await rpc.connect();
  const zoo = new ZooV1Client(rpc);
  assert.equal(await zoo.int(-5, CALL), -5);
  assert.equal(await zoo.hyper(-(2n ** 40n)), -(2n ** 40n));
  assert.deepEqual(await zoo.struct({ x: 1, y: 2 }), { x: 1, y: 2 });
  assert.equal(await rpc.call(DOUBLE, 21), 42);
  await rpc.send(ZOO_INT, 1);
  const stats: RpcClientStats = rpc.stats;
  assert.deepEqual(
    [rpc.connected, rpc.callsInFlight, rpc.tls, stats.repliesDropped >= 0],
    [true, 0, undefined, true],
  );
  rpc.close();
}

async function callOverUdp(server: RpcServer): Promise<void> {
  const duplicateCache: Partial<DuplicateCacheLimits> = { entriesLimit: 100 };
  const limits: Partial<UdpLimits> = { callLimitBytes: 1_000 };
  const listen: UdpListenOptions = { ...limits, duplicateCache };
  const address = await server.listenUdp({ host: "127.0.0.1", port: 0 }, listen);
  const retransmission: RetransmissionOptions = { minMs: 1_000, maxMs: 2_000 };
  const options: RpcUdpClientOptions = { timeoutMs: 10_000, retransmission, callLimitBytes: 1_000 };
  const rpc = new RpcUdpClient(address, options);
  assert.equal(await new ZooV1Client(rpc).int(7), 7);
  assert.equal(await rpc.call(DOUBLE, -1), -2);
  const stats: RpcUdpClientStats = rpc.stats;
  assert.equal(stats.repliesDropped, 0);
  rpc.close();
}

async function refuse(address: HostPort): Promise<void> {
  const guest = new RpcClient(tcpTransport(address), { credential: GUEST });
  await assert.rejects(new ZooV1Client(guest).hyper(1n), (error) => {
    assert.ok(error instanceof RpcDeniedError && error instanceof RpcError);
    const codes: [RpcErrorCode, RpcDeniedErrorCode] = [error.code, error.code];
    assert.deepEqual(codes, ["AUTH_ERROR", "AUTH_ERROR"]);
    assert.deepEqual([error.rejectStat, error.authStat], [RejectStat.AUTH_ERROR, AuthStat.AUTH_TOOWEAK]);
    return true;
  });
  await assert.rejects(guest.call(DOUBLE, 0), (error) => {
    assert.ok(error instanceof RpcAcceptedError);
    const code: RpcAcceptedErrorCode = error.code;
    const stat: FailedAcceptStat = error.acceptStat;
    const versions: VersionRange | undefined = error.mismatchInfo;
    assert.deepEqual([code, stat, versions], ["GARBAGE_ARGS", AcceptStat.GARBAGE_ARGS, undefined]);
    return true;
  });
  const never = guest.call(DOUBLE, 1);
  guest.close();
  await assert.rejects(never, (error) => {
    assert.ok(error instanceof RpcCancelledError);
    const code: RpcCancelledErrorCode = error.code;
    assert.equal(code, "CLIENT_CLOSED");
    return true;
  });
  const transportCode: RpcTransportErrorCode = new RpcTransportError("CONNECT_FAILED", "no server", false)
    .code;
  assert.deepEqual([transportCode, new RpcTimeoutError("late", 5, true).timeoutMs], ["CONNECT_FAILED", 5]);
  assert.throws(() => parseAddress("nowhere"), RpcAddressError);
  readRecords();
}

function readRecords(): void {
  const options: RecordReaderOptions = { recordLimitBytes: 8, fragmentsLimit: 2 };
  const reader = new RecordReader(options);
  assert.deepEqual(reader.push(Buffer.from("8000000401020304", "hex")).map(Buffer.from), [
    Buffer.from([1, 2, 3, 4]),
  ]);
  assert.throws(() => reader.push(Buffer.from("80000009", "hex")), isTooLarge);
  assert.ok(isTooLarge(reader.failure));
}

function isTooLarge(error: unknown): boolean {
  assert.ok(error instanceof RpcProtocolError);
  const code: RpcProtocolErrorCode = error.code;
  return code === "RECORD_TOO_LARGE";
}
