import type { XdrReaderOptions } from "../../xdr/index.ts";
import { RpcAcceptedError } from "../errors.ts";
import type { RpcCaller } from "../procedure.ts";
import type { BoundProgram } from "./registration.ts";
import { RpcbindClient } from "./rpcbind-client.ts";

/**
 * Lenient decoding for the port mappers of embedded devices, which add stray bytes to replies. This is safe, because
 * only a port is read from the reply.
 */
export const AS_DEVICES_ANSWER: XdrReaderOptions = { allowTrailingBytes: true, allowNonZeroPadding: true };

/** The size of a reply to GETPORT, which some devices send without the last-fragment bit. */
export const PORT_REPLY_BYTES = 28;

/**
 * Returns the universal address of a program, or undefined if it is not registered. Over IPv4 it tries version 2's
 * GETPORT first, because an embedded device may answer other calls wrongly or not at all.
 */
export async function findAddress(
  rpc: RpcCaller,
  program: BoundProgram,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    if (program.netid === "tcp" || program.netid === "udp")
      return await new RpcbindClient(rpc, { versions: [2] }).getAddr(program, { signal });
  } catch (error) {
    if (!(error instanceof RpcAcceptedError)) throw error;
  }
  return new RpcbindClient(rpc, { versions: [4, 3] }).getAddr(program, { signal });
}
