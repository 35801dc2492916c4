/** Starts two node:cluster workers, which each make a call and a broadcast. Prints how many sockets they used. */
import cluster from "node:cluster";
import { once } from "node:events";
import { RpcServer, RpcUdpClient } from "../../../src/oncrpc/index.ts";
import { broadcastCall } from "../../../src/oncrpc/udp/broadcast-call.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";

if (cluster.isPrimary) {
  const peers = new Set<string>();
  const service = echoService((data, { peer }) => {
    peers.add(peer);
    return data;
  });
  const { port } = await new RpcServer({ services: [service] }).listenUdp();
  for (let i = 0; i < 2; i++) await once(cluster.fork({ CALL_PORT: port }), "message");
  console.log(peers.size);
  // Workers exit when their primary does.
  process.exit();
} else {
  const host = "127.0.0.1";
  const port = Number(process.env["CALL_PORT"]);
  await new RpcUdpClient({ host, port }).call(ECHO, Uint8Array.of(1));
  await broadcastCall(ECHO, Uint8Array.of(1), port, { addresses: [host], timeoutMs: 30_000 }).next();
  process.send!("done");
}
