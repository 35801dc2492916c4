/** Uses what is new in `sundial-kv/xdr`, `sundial-kv/rpcgen` and `sundial-kv/oncrpc`, but for RPCSEC_GSS. */
import assert from "node:assert/strict";
import {
  type AlpnRule,
  type AuthSysCredential,
  authSys,
  type BoundUdpTarget,
  type BroadcastOptions,
  type BroadcastReply,
  boundUdp,
  broadcast,
  discover,
  type HostPort,
  memoryTransport,
  RpcClient,
  RpcServer,
  RpcUdpClient,
  type SendOptions,
  type ServeOptions,
  type TlsServerOptions,
  type UdpTarget,
} from "sundial-kv/oncrpc";
import { compileModules, RpcgenError, Source } from "sundial-kv/rpcgen";
import { intWithin, stringFromBytes, stringToBytes, XdrError } from "sundial-kv/xdr";
import { ZOO_INT, ZooV1Client, type ZooV1Handlers, zooV1Service } from "./zoo.ts";

export async function useNewToolkit(): Promise<void> {
  assert.equal(intWithin(-5, -128, 127, "a char"), -5);
  assert.throws(() => intWithin(128, -128, 127), XdrError);
  assert.deepEqual([...stringToBytes(stringFromBytes(Uint8Array.of(0x61, 0xff)))], [0x61, 0xff]);

  const [user] = compileModules([
    new Source("struct s { big a; };", "s.x"),
    new Source("typedef hyper big;", "big.x"),
  ]);
  assert.ok(user !== undefined && !(user instanceof RpcgenError));
  assert.match(user.code, /from "\.\/big\.js"/);
  await callAsSomebody();
}

async function callAsSomebody(): Promise<void> {
  const uid: ZooV1Handlers["int"] = (_, { credential }) =>
    credential.flavor === "sys" ? credential.uid : -1;
  const handlers = new Proxy({} as ZooV1Handlers, { get: () => uid, has: () => true });
  const server = new RpcServer({ services: [zooV1Service(handlers)] });
  const credential: AuthSysCredential = authSys({ uid: 7, gid: 7, gids: [] });
  const serving: ServeOptions = { credential };
  const sending: SendOptions = { credential };
  const rpc = new RpcClient(memoryTransport((stream) => server.serve(stream, serving)));
  await rpc.send(ZOO_INT, 0, sending);
  assert.equal(await new ZooV1Client(rpc).int(0, sending), 7);
  rpc.close();

  const address = await server.listenUdp({ host: "127.0.0.1", port: 0 });
  const target: UdpTarget = { target: "the zoo", locate: async () => [address] };
  const udp = new RpcUdpClient(target);
  assert.equal(await new ZooV1Client(udp).int(0), -1);
  udp.close();
  await server.close();
}

/** Compiled, and not run: it takes a network with rpcbinds. */
export async function askEverybody(options: BroadcastOptions): Promise<HostPort[]> {
  const program: BoundUdpTarget = { prog: ZOO_INT.prog, vers: ZOO_INT.vers };
  new RpcUdpClient(boundUdp(program)).close();
  const found: HostPort[] = [];
  const replies: AsyncIterable<BroadcastReply<number>> = broadcast(ZOO_INT, 1, options);
  for await (const { from } of replies) found.push(from);
  for await (const at of discover({ ...program, netid: "udp" }, options)) found.push(at);
  return found;
}

/** Compiled, and not run: it takes a certificate. */
export function offerTls(tls: TlsServerOptions, alpn: AlpnRule = "optional"): RpcServer {
  return new RpcServer({ services: [], tls: { ...tls, alpn } });
}
