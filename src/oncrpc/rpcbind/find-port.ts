import type { XdrReaderOptions } from "../../xdr/index.ts";
import { RpcAcceptedError } from "../errors.ts";
import type { RpcCaller } from "../procedure.ts";
import type { BoundProgram } from "./registration.ts";
import { RpcbindClient } from "./rpcbind-client.ts";

/** The port mappers of devices add spare bytes. Only a port is taken from them, so no harm can come of it. */
export const AS_DEVICES_ANSWER: XdrReaderOptions = { allowTrailingBytes: true, allowNonZeroPadding: true };

/** A reply to GETPORT, which some devices send without the last-fragment bit. */
export const PORT_REPLY_BYTES = 28;

/**
 * The universal address of a program; undefined: it is not registered. Over IPv4 it asks GETPORT of version 2 first:
 * the port mapper of a device may know nothing else, and answer other calls wrongly or not at all.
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
