/**
 * Floods a server whose handlers wait, and prints "survived" if it then recovers. The test runs it with a small heap.
 * Usage: flooded-program.ts FLOOD queued|concurrent
 */
import { Duplex } from "node:stream";
import { duplexStream, RpcServer } from "../../../src/oncrpc/index.ts";
import { words } from "../../support/bytes.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { record } from "../../support/raw-peer.ts";
import { turns } from "../../support/until.ts";

const CALL = record(echoCall(1, new Uint8Array(0)));
const repeated = (bytes: Uint8Array, count: number): Buffer => Buffer.concat(Array(count).fill(bytes));

const FLOODS: Record<string, { clients: number; data: Uint8Array; resets?: boolean }> = {
  batches: { clients: 1000, data: repeated(CALL, 1300) },
  resets: { clients: 1000, data: repeated(CALL, 1000), resets: true },
  uploads: { clients: 600, data: repeated(Buffer.concat([words(1), Uint8Array.of(0)]), 1000) },
};

const { clients, data, resets } = FLOODS[process.argv[2]!]!;
const gate = { open: () => {} };
const opened = new Promise<void>((resolve) => {
  gate.open = resolve;
});
const service = echoService(async (argument) => {
  await opened;
  return argument;
});
const oneCallAtATime = process.argv[3] === "queued";
const server = new RpcServer({ services: [service], oneCallAtATime, onDroppedCall: () => {} });

function connect(bytes: Uint8Array, onReply: () => void = () => {}): Duplex {
  const stream = new Duplex({
    read() {},
    write(_chunk, _encoding, done) {
      onReply();
      done();
    },
  });
  server.serve(duplexStream(stream));
  stream.push(bytes);
  return stream;
}

for (let i = 0; i < clients; i++) {
  const stream = connect(data);
  await turns();
  if (resets) stream.destroy(new Error("reset"));
}
server.closeConnections(() => "the flood is over");
const answered = new Promise<void>((resolve) => connect(CALL, resolve));
gate.open();
await answered;
console.log("survived");
