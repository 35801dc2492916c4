/** Starts two node:cluster workers, which each call over UDP and try to serve the same port. Prints what they report. */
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
  const [first] = await once(cluster.fork({ CALL_PORT: port, SERVE_PORT: 0 }), "message");
  const [second] = await once(cluster.fork({ CALL_PORT: port, SERVE_PORT: first }), "message");
  console.log(JSON.stringify({ clientSockets: peers.size, second }));
  // Workers exit when their primary does.
  process.exit();
} else {
  const host = "127.0.0.1";
  const port = Number(process.env["CALL_PORT"]);
  await new RpcUdpClient({ host, port }).call(ECHO, Uint8Array.of(1));
  await broadcastCall(ECHO, Uint8Array.of(1), port, { addresses: [host], timeoutMs: 30_000 }).next();
  const listening = new RpcServer({ services: [] }).listenUdp({ port: Number(process.env["SERVE_PORT"]) });
  process.send!(
    await listening.then(
      (address) => address.port,
      (error) => error.cause.code,
    ),
  );
}
