/** Prints what the clients and the server of the toolkit do with their default options. */
import { execFileSync } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import { RpcClient, RpcServer, RpcUdpClient, tcpTransport } from "sundial-kv/oncrpc";
import { PROBE_ECHO, ProbeV1Client, probeV1Service } from "./probe.ts";

const PORT = 7000;

async function show(name, call) {
  console.log(`${name}:`, await call().then(JSON.stringify, (error) => `${error.name} ${error.code}`));
}

/** PROBE_ECHO with any words as its arguments, as a C client can send them. */
function echoWords(rpc, ...words) {
  const args = { encode: (writer) => words.map((word) => writer.uint32(word)) };
  return rpc.call({ ...PROBE_ECHO, args }, undefined);
}

let count = 0;
const handlers = {
  echo: (item) => item,
  count: () => ++count,
  fail: () => Promise.reject(new Error("planted")),
};
const server = new RpcServer({ services: [probeV1Service(handlers)], onHandlerError: () => {} });
const rpc = new RpcClient(tcpTransport(await server.listen({ port: PORT })));
const client = new ProbeV1Client(rpc);

await show("a call", () => client.echo({ flag: true, colour: 1, name: "Ann" }));
await show("a string that is too long", () => client.echo({ flag: true, colour: 1, name: "far too long" }));
await show("a failing handler", () => client.fail());
await show("a bool of 2", () => echoWords(rpc, 2, 1, 0));
await show("an unknown enum value", () => echoWords(rpc, 1, 0, 0));
await show("extra bytes", () => echoWords(rpc, 1, 1, 0, 0));
await show("missing bytes", () => echoWords(rpc, 1));
await show("another version", () =>
  rpc.call({ ...PROBE_ECHO, vers: 2 }, { flag: true, colour: 1, name: "" }),
);

const idle = connect(PORT, "localhost");
await once(idle, "connect");
// The server has accepted the idle connection when it has answered two later calls.
await client.count().then(() => client.count());
const socket = execFileSync("ss", ["-Htno", `dport = :${idle.localPort}`], { encoding: "utf8" });
console.log("an idle connection is probed within a minute:", /keepalive,[\d.]+(sec|ms)/.test(socket));

await server.listenUdp({ host: "127.0.0.1", port: PORT });
const udp = new RpcUdpClient({ host: "127.0.0.1", port: PORT }, { timeoutMs: 2_000 });
await show("a call over UDP", () => new ProbeV1Client(udp).count());
udp.close();

for (const port of [700, 7001]) {
  const sender = createSocket("udp4").bind(port);
  const call = Buffer.alloc(40);
  for (const [at, word] of [1, 0, 2, PROBE_ECHO.prog, 1, 2].entries()) call.writeUInt32BE(word, 4 * at);
  const ask = async () => {
    sender.send(call, PORT, "127.0.0.1");
    return (await once(sender, "message"))[0];
  };
  console.log(`a repeated datagram from port ${port} is replayed:`, (await ask()).equals(await ask()));
  sender.close();
}

// The reply comes from a second socket, as it can from a machine with several addresses.
const called = createSocket("udp4").bind(7002, "127.0.0.2");
const replying = createSocket("udp4").bind(7002, "127.0.0.3");
await Promise.all([once(called, "listening"), once(replying, "listening")]);
called.on("message", (call, from) => {
  const reply = Buffer.alloc(28);
  call.copy(reply, 0, 0, 4);
  reply.writeUInt32BE(1, 4);
  replying.send(reply, from.port, from.address);
});
const roaming = new RpcUdpClient({ host: "127.0.0.2", port: 7002 }, { timeoutMs: 2_000 });
await show("a reply from another address", () => new ProbeV1Client(roaming).count());

process.exit();
