import { crc32 } from "node:zlib";
import { LruCache } from "../base/lru-cache.ts";
import type { CallContext, InterceptedCall } from "../oncrpc/index.ts";
import { decodeXdr, XdrWriter } from "../xdr/index.ts";
import { claimedUserOf } from "./users.ts";

const REPLIES_KEPT = 32_768;
/**
 * How many argument bytes are compared to detect a retransmission. Only the data of a large WRITE is usually longer.
 */
const COMPARED_BYTES = 1024;

/**
 * The duplicate request cache. After losing its connection, a client resends its calls, possibly from another port. A
 * change that has finished or is in progress returns its original reply instead of running again.
 */
export class ReplyCache {
  private readonly running = new Map<string, Promise<unknown>>();
  /** The XDR-encoded replies as Latin-1 strings, which take a fifth of the memory of the objects. */
  private readonly replies = new LruCache<string, string>(REPLIES_KEPT);
  private readonly writer = new XdrWriter();

  once({ procedure, context }: InterceptedCall, execute: () => Promise<unknown>): Promise<unknown> {
    const key = keyOf(procedure.proc, context!);
    const reply = this.replies.get(key);
    if (reply !== undefined)
      return Promise.resolve(decodeXdr(procedure.result, Buffer.from(reply, "latin1")));
    const running = this.running.get(key);
    if (running !== undefined) return running;
    const result = execute().then(
      (value) => {
        this.running.delete(key);
        this.writer.truncate(0);
        procedure.result.encode(this.writer, value);
        this.replies.set(key, latin1Of(this.writer.view()));
        return value;
      },
      (error) => {
        this.running.delete(key);
        throw error;
      },
    );
    this.running.set(key, result);
    return result;
  }
}

function keyOf(proc: number, context: CallContext): string {
  const { peer, xid, credential, argBytes } = context;
  const machine = credential.flavor === "sys" ? credential.machineName : "";
  const host = peer.slice(0, peer.lastIndexOf(":"));
  const args = crc32(argBytes.subarray(0, COMPARED_BYTES));
  const { uid } = claimedUserOf(context);
  return [host, uid, xid, proc, argBytes.length, args, machine].join(" ");
}

function latin1Of({ buffer, byteOffset, length }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, length).toString("latin1");
}
