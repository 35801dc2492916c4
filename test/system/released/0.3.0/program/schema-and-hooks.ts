/** Uses `sundial-kv/json`, `sundial-kv/rpcbind`, and the names that 0.3.0 added to the RPC runtime. */
import assert from "node:assert/strict";
import type { Gssapi, GssInitiateOptions } from "sundial-kv/gssapi";
import {
  type Json,
  JsonCodec,
  JsonPathError,
  type JsonProcedure,
  Schema,
  SchemaError,
  type SchemaOptions,
} from "sundial-kv/json";
import {
  type InterceptedCall,
  type Interceptor,
  interceptCaller,
  interceptService,
  type LocalEnd,
  type OnConnectionError,
  RpcClient,
  RpcServer,
  RpcUdpClient,
  tcpTransport,
  type UdpOrigin,
} from "sundial-kv/oncrpc";
import { RpcbindServer, type RpcbindServerOptions } from "sundial-kv/rpcbind";
import { decodeXdr, encodeXdr } from "sundial-kv/xdr";
import { ZOO_INT, type ZooV1Handlers, zooV1Service } from "./zoo.ts";

const HOST = "127.0.0.1";
const PORT_MAPPER = `
struct mapping { unsigned prog; unsigned vers; unsigned prot; unsigned port; };
program PMAP { version PMAP_V2 { unsigned GETPORT(mapping) = 3; } = 2; } = 100000;`;
const MAPPING: Json = { prog: 400_000, vers: 1, prot: 6, port: 0 };

/** Compiled but not run, because it needs a Kerberos realm. */
export function initiate(gssapi: Gssapi, keytab: string): unknown {
  const options: GssInitiateOptions = { keytab };
  return gssapi.initiate("nfs@localhost", options);
}

export function useJson(): void {
  const options: SchemaOptions = { showText: true };
  const schema = new Schema(PORT_MAPPER, options);
  const codec = schema.type("mapping");
  assert.ok(codec instanceof JsonCodec);
  assert.equal(JSON.stringify(decodeXdr(codec, encodeXdr(codec, MAPPING))), JSON.stringify(MAPPING));
  assert.throws(() => encodeXdr(codec, { prog: true }), JsonPathError);
  assert.throws(() => schema.type("unknown"), SchemaError);
}

export async function useInterceptors(): Promise<void> {
  const double: Interceptor = (call: InterceptedCall, next) => next({ ...call, args: 2 * Number(call.args) });
  const echo = new Proxy({}, { get: () => (args: unknown) => args }) as ZooV1Handlers;
  const onConnectionError: OnConnectionError = (error) => assert.ifError(error);
  const server = new RpcServer({
    services: [interceptService(zooV1Service(echo), double)],
    onConnectionError,
  });
  const local: LocalEnd = { localAddress: HOST };
  const client = new RpcClient(tcpTransport(await server.listen({ host: HOST, port: 0 }), local));
  assert.equal(await interceptCaller(client, double).call(ZOO_INT, 3), 12);
  client.close();
  await server.close();
}

export async function useRpcbind(): Promise<void> {
  const options: RpcbindServerOptions = { hosts: [HOST], port: 0 };
  const rpcbind = await RpcbindServer.start(options);
  rpcbind.register({ prog: 400_000, vers: 1, netid: "tcp", at: { host: HOST, port: 4_321 } });
  const origin: UdpOrigin = { anyAddress: true };
  const client = new RpcUdpClient({ host: HOST, port: rpcbind.port }, origin);
  const getPort: JsonProcedure = new Schema(PORT_MAPPER).procedure("GETPORT");
  assert.equal(await client.call(getPort, MAPPING), 4_321);
  client.close();
  await rpcbind.stop();
}
