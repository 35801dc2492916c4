/**
 * What Node's sockets alone cost: answers whatever comes as one call of procedure 0, with the xid in front of the same
 * 24 bytes, and knows nothing else of RPC. No server on `node:net` and `node:dgram` can do with less.
 * Prints its TCP and its UDP port.
 */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer } from "node:net";

const LAST_FRAGMENT = 0x8000_0000;
const REPLY_BYTES = 24;
const MARK_BYTES = 4;

/** The xid, REPLY, MSG_ACCEPTED, an empty verifier, SUCCESS. */
function replyTo(call: Buffer, at: number): Buffer {
  const reply = Buffer.alloc(REPLY_BYTES);
  call.copy(reply, 0, at, at + 4);
  reply.writeUInt32BE(1, 4);
  return reply;
}

const mark = Buffer.alloc(MARK_BYTES);
mark.writeUInt32BE(LAST_FRAGMENT + REPLY_BYTES);
const tcp = createServer((socket) => {
  socket.setNoDelay(true);
  socket.on("data", (call: Buffer) => socket.write(Buffer.concat([mark, replyTo(call, MARK_BYTES)])));
  socket.on("error", () => socket.destroy());
});
const udp = createSocket("udp4", (call, from) => udp.send(replyTo(call, 0), from.port, from.address));
tcp.listen(0, "127.0.0.1");
udp.bind(0, "127.0.0.1");
await Promise.all([once(tcp, "listening"), once(udp, "listening")]);
console.log(`${(tcp.address() as AddressInfo).port} ${udp.address().port}`);
