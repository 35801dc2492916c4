import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { KV_LOCK_WAIT, KvStatus, kvLockResCodec } from "../../../../src/kv/gen/kv.ts";
import { decodeXdr, encodeXdr } from "../../../../src/xdr/index.ts";

const MARK_BYTES = 4;
const LAST_FRAGMENT = 2 ** 31;
const PROCEDURE_OFFSET = 20;
const REPLY_HEADER_BYTES = 24;

export interface OlderGateway {
  readonly port: number;
  /** How many calls of KV_LOCK_WAIT it has answered. */
  readonly polls: () => number;
}

/** Runs `use` with a proxy that answers each KV_LOCK_WAIT as an older gateway does for an entry that is not first. */
export async function withOlderGateway(
  port: number,
  use: (gateway: OlderGateway) => Promise<void>,
): Promise<void> {
  let polls = 0;
  const proxy = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    const pollIds = new Set<number>();
    relay(client, server, (call) => {
      if (call.readUInt32BE(PROCEDURE_OFFSET) === KV_LOCK_WAIT.proc) pollIds.add(call.readUInt32BE(0));
      return call;
    });
    relay(server, client, (reply) => {
      if (!pollIds.delete(reply.readUInt32BE(0))) return reply;
      polls++;
      const { header, result } = decodeXdr(kvLockResCodec, reply.subarray(REPLY_HEADER_BYTES));
      if (result.status !== KvStatus.KV_OK) return reply;
      const ok = { ...result.ok, held: false, behind: Buffer.from("the entry ahead") };
      const body = encodeXdr(kvLockResCodec, { header, result: { ...result, ok } });
      return Buffer.concat([reply.subarray(0, REPLY_HEADER_BYTES), body]);
    });
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  try {
    await use({ port: (proxy.address() as AddressInfo).port, polls: () => polls });
  } finally {
    proxy.close();
  }
}

/** Passes on RPC records, each of which must be one fragment. */
function relay(from: Socket, to: Socket, edit: (record: Buffer) => Buffer): void {
  let pending = Buffer.alloc(0);
  from.on("error", () => {}).on("close", () => to.destroy());
  from.on("data", (bytes: Buffer) => {
    pending = Buffer.concat([pending, bytes]);
    while (pending.length >= MARK_BYTES) {
      const end = MARK_BYTES + pending.readUInt32BE(0) - LAST_FRAGMENT;
      if (pending.length < end) return;
      const record = edit(pending.subarray(MARK_BYTES, end));
      const mark = Buffer.alloc(MARK_BYTES);
      mark.writeUInt32BE(LAST_FRAGMENT + record.length);
      to.write(Buffer.concat([mark, record]));
      pending = pending.subarray(end);
    }
  });
}
