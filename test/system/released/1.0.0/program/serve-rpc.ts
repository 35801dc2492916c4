/** Serves a program as the `main` function of an rpcgen server does. */
import assert from "node:assert/strict";
import {
  RpcClient,
  RpcUdpClient,
  type RunningRpcServer,
  type ServeRpcOptions,
  serveRpc,
  tcpTransport,
} from "sundial-kv/oncrpc";
import { ZooV1Client, zooV1Service } from "./zoo.ts";

export async function useServeRpc(): Promise<void> {
  const handlers = { int: (value: number) => value / 2 };
  const options: ServeRpcOptions = {
    services: [zooV1Service(handlers)],
    host: "127.0.0.1",
    rpcbind: false,
    replaceRegistration: false,
  };
  const running: RunningRpcServer = await serveRpc(options);
  const overTcp = new RpcClient(tcpTransport(running.tcp!), { timeoutMs: 60_000 });
  const overUdp = new RpcUdpClient(running.udp!, { timeoutMs: 60_000 });
  for (const rpc of [overTcp, overUdp]) {
    assert.equal(await new ZooV1Client(rpc).int(7), 3, "the result is converted as in C");
    rpc.close();
  }
  await running.close();
  assert.equal(process.listenerCount("SIGTERM"), 0);

  const tcpOnly = await serveRpc({ ...options, udp: false, closeOnSignals: false });
  assert.equal(tcpOnly.udp, undefined);
  assert.equal(process.listenerCount("SIGTERM"), 0);
  await tcpOnly.close();
  await assert.rejects(serveRpc({ ...options, tcp: false, udp: false }), TypeError);
}
