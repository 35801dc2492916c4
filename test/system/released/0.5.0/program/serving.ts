/** Uses what 0.5.0 added to the toolkit and to `sundial-kv/server`. */
import assert from "node:assert/strict";
import { promises } from "node:fs";
import { join } from "node:path";
import { type DirectoryServerOptions, serveDirectory } from "sundial-kv/nfs";
import {
  type ClientPolicyOptions,
  type DroppedCall,
  RpcAcceptedError,
  RpcClient,
  RpcServer,
  type TcpKeepAlive,
  type TcpOptions,
  type TlsCommonOptions,
  tcpTransport,
} from "sundial-kv/oncrpc";
import { type ClusterUser, startCluster } from "sundial-kv/server";
import { KvV1Client } from "./kv.ts";

/** Compiled but not run, because it needs certificates. */
export function tlsServer(cert: string, key: string, crl: string): RpcServer {
  const common: TlsCommonOptions = { crl, ciphers: "TLS_AES_256_GCM_SHA384", minVersion: "TLSv1.3" };
  const policy: ClientPolicyOptions = { requestCert: true, rejectUnauthorized: true };
  return new RpcServer({ services: [], tls: { ...common, ...policy, cert, key } });
}

export async function useServerOptions(): Promise<void> {
  const dropped: DroppedCall[] = [];
  const tcpKeepAlive: TcpKeepAlive = "fast";
  const server = new RpcServer({
    services: [],
    tcpKeepAlive,
    oneCallAtATime: true,
    onDroppedCall: (call) => dropped.push(call),
  });
  const { port } = await server.listen({ host: "127.0.0.1", port: 0 });
  const options: TcpOptions = { tcpKeepAlive };
  const client = new RpcClient(tcpTransport({ host: "127.0.0.1", port }, options), { timeoutMs: 60_000 });
  await assert.rejects(new KvV1Client(client).null(), RpcAcceptedError);
  client.close();
  await server.close();
  assert.deepEqual(dropped, []);
}

export async function useDirectoryServer(): Promise<void> {
  const directory = await promises.mkdtemp(join(import.meta.dirname, "served-"));
  const options: DirectoryServerOptions = { port: 0, readOnly: true };
  const server = await serveDirectory(directory, options);
  assert.ok(server.port > 0);
  await server.close();
}

export async function useEmbeddedTls(): Promise<void> {
  const user: ClusterUser = { user: "ann", groups: ["ops"] };
  const cluster = await startCluster({ size: 1, tls: user });
  const kv = cluster.client({ timeoutMs: 60_000 });
  await kv.put("key", "value");
  assert.equal((await kv.stamps(["key"]))[0]?.author, "ann");
  await cluster.close();
}
