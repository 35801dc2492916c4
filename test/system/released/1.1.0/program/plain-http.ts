/** Serves plain HTTP from a server that has certificates, as during the move to TLS. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";
import { join } from "node:path";
import { startCluster, startServer } from "sundial-kv/server";

export async function usePlainHttp(): Promise<void> {
  // This cluster only provides the certificates.
  const cluster = await startCluster({ size: 1, tls: { user: "ann" } });
  const port = await freePort();
  const server = await startServer({
    dataDir: join(import.meta.dirname, "plain-http-data"),
    certs: cluster.certs,
    insecure: true,
    http: `127.0.0.1:${port}`,
    httpData: true,
    httpAllowPlain: true,
  });
  const response = await fetch(`http://127.0.0.1:${port}/v1/whoami`);
  assert.equal(response.status, 200, await response.text());
  await server.close();
  await cluster.close();
}

async function freePort(): Promise<number> {
  const listener = createServer();
  await once(listener.listen(0, "127.0.0.1"), "listening");
  const { port } = listener.address() as AddressInfo;
  await once(listener.close(), "close");
  return port;
}
