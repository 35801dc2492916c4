/** Registers one key from several workers, and starts a program before its cluster. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { pipeline } from "node:stream";
import { KvClient, KvError } from "sundial-kv";

export async function useSharedRegistration(address: string): Promise<void> {
  const first = new KvClient({ servers: [address], timeoutMs: 60_000 });
  const second = new KvClient({ servers: [address], timeoutMs: 60_000 });
  const options = { shared: true, ttlMs: 600_000 };
  const leaving = await first.register("shared/web", "10.0.0.7:80", options);
  const staying = await second.register("shared/web", "10.0.0.7:80", options);
  assert.ok(leaving.isRegistered && staying.isRegistered);
  await first.shutdown();
  assert.equal(String((await second.get("shared/web"))?.value), "10.0.0.7:80");
  await second.shutdown();
}

export async function useWaitForCluster(address: string): Promise<void> {
  const [host, port] = address.split(":");
  let isUp = false;
  const proxy = createServer((socket) => {
    if (isUp) pipeline(socket, connect(Number(port), host), socket, () => {});
    else socket.destroy();
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  const kv = new KvClient({
    servers: [`127.0.0.1:${(proxy.address() as AddressInfo).port}`],
    timeoutMs: 1_000,
  });
  const caching = kv.cache({ prefix: "early/", waitForCluster: true });
  const registering = kv.register("early/web", "here", { ttlMs: 600_000, waitForCluster: true });
  await assert.rejects(kv.cache({ prefix: "early/" }), KvError, "without the option, the timeout applies");

  isUp = true;
  await caching;
  assert.ok((await registering).isRegistered);
  kv.close();
  proxy.close();
}
