/** Uses what `sundial-kv/oncrpc` exports for TLS and rpcbind. There is neither: it is asked for, and fails as it should. */
import assert from "node:assert/strict";
import { join } from "node:path";
import {
  type BoundProgram,
  type BoundTarget,
  boundTransport,
  connectRpcbind,
  type HostPort,
  type LocalPath,
  type LookupCount,
  type PassedCallCount,
  type PassedReply,
  type Pem,
  parseUniversalAddress,
  type Registration,
  RPCBIND_SOCKET,
  RpcBindingError,
  type RpcBindingErrorCode,
  type RpcbindAddress,
  RpcbindClient,
  type RpcbindClientOptions,
  RpcbindConnection,
  type RpcbindRegistration,
  type RpcbindStatistics,
  type RpcCaller,
  RpcClient,
  RpcServer,
  RpcTlsOptionsError,
  RpcTransportError,
  registerWithRpcbind,
  rpcbindTransport,
  type ServedProgram,
  type ServiceAddress,
  type TlsClientOptions,
  type TlsIdentity,
  type TlsOutcome,
  type TlsServerOptions,
  type TlsSession,
  type TransportAddress,
  tlsTransport,
  toUniversalAddress,
  type VersionStatistics,
} from "sundial-kv/oncrpc";

const PROGRAM: BoundProgram = { prog: 0x20000042, vers: 1, netid: "tcp" };

/** What an rpcbind answers is known without one: a caller that gives the answers. */
export async function useBinding(): Promise<void> {
  const caller: RpcCaller = { call: async <_Args, Result>(): Promise<Result> => 7001 as Result };
  const options: RpcbindClientOptions = { owner: "me", versions: [2] };
  const rpcbind = new RpcbindClient(caller, options);
  assert.equal(await rpcbind.getPort(PROGRAM), 7001);

  const place: LocalPath = { path: join("/tmp", `no-rpcbind-${process.pid}`) };
  const nowhere: RpcbindAddress = { socketPath: place.path };
  await assert.rejects(connectRpcbind(nowhere), RpcTransportError);
  const program: ServedProgram = { ...PROGRAM, at: { host: "127.0.0.1", port: 7001 } };
  const registered: Promise<RpcbindRegistration> = registerWithRpcbind([program], nowhere);
  await assert.rejects(registered, RpcTransportError);
  const target: BoundTarget = { prog: PROGRAM.prog, vers: 1, rpcbindSocket: place.path };
  for (const transport of [boundTransport(target), rpcbindTransport(nowhere)]) {
    const rpc = new RpcClient(transport);
    await assert.rejects(rpc.connect(), RpcTransportError);
    rpc.close();
  }
  const at: ServiceAddress = parseUniversalAddress("127.0.0.1.27.89");
  assert.deepEqual(at, { host: "127.0.0.1", port: 7001 });
  assert.equal(toUniversalAddress(place), place.path);
  const code: RpcBindingErrorCode = new RpcBindingError("NOT_REGISTERED", "nobody has it").code;
  assert.deepEqual([code, RPCBIND_SOCKET], ["NOT_REGISTERED", "/run/rpcbind.sock"]);
}

/** Compiled, and not run: it takes an rpcbind with programs. */
export async function askRpcbind(connection: RpcbindConnection): Promise<number> {
  assert.ok(connection instanceof RpcbindConnection);
  const all: Registration[] = await connection.dump();
  const places: TransportAddress[] = await connection.getAddrList(PROGRAM);
  const statistics: RpcbindStatistics = await connection.getStat();
  const version: VersionStatistics = statistics[4];
  const lookups: readonly LookupCount[] = version.lookups;
  const passed: readonly PassedCallCount[] = version.passedCalls;
  const reply: PassedReply<number> | undefined = undefined;
  connection.close();
  return all.length + places.length + lookups.length + passed.length + (reply ?? 0);
}

export async function useTls(server: HostPort): Promise<void> {
  const cert: Pem = "no certificate";
  const identity: TlsIdentity = { cert, key: cert };
  const outcomes: TlsOutcome[] = [];
  const offer: TlsServerOptions = { ...identity, require: true, onOutcome: (one) => outcomes.push(one) };
  assert.throws(() => new RpcServer({ services: [], tls: offer }), RpcTlsOptionsError);
  const asked: TlsClientOptions = {
    prog: 0x20004b56,
    vers: 1,
    mode: "require",
    onOutcome: (one) => outcomes.push(one),
  };
  const rpc = new RpcClient(tlsTransport(server, asked));
  await assert.rejects(rpc.connect(), (error) => {
    assert.ok(error instanceof RpcTransportError);
    assert.equal(error.code, "TLS_UNAVAILABLE");
    return true;
  });
  const session: TlsSession | undefined = rpc.tls;
  assert.equal(session, undefined);
  rpc.close();
}
