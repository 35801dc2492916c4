import { createServer } from "node:net";
import { closing } from "../../base/closing.ts";
import { voidCodec } from "../../xdr/index.ts";
import { RpcAcceptedError, RpcError, RpcTransportError } from "../errors.ts";
import type { Procedure } from "../procedure.ts";
import type { BoundProgram } from "./registration.ts";
import { serviceClient } from "./service-client.ts";
import type { ServiceAddress } from "./universal-address.ts";

const PING_TIMEOUT_MS = 1_000;

/**
 * Finds out whether a registered program is still served at its address. A server that denies the ping is running. A
 * silent server may only hang, unless its address no longer belongs to this machine.
 */
export async function probeServer(
  { prog, vers, netid }: BoundProgram,
  at: ServiceAddress,
): Promise<"running" | "silent" | "gone"> {
  const name = `program ${prog} version ${vers}`;
  const ping: Procedure<void, void> = { name, prog, vers, proc: 0, args: voidCodec, result: voidCodec };
  await using client = closing(serviceClient(netid, at, { timeoutMs: PING_TIMEOUT_MS }));
  try {
    await client.call(ping, undefined);
    return "running";
  } catch (error) {
    if (!(error instanceof RpcError)) throw error;
    if (error instanceof RpcAcceptedError)
      return error.code === "PROG_UNAVAIL" || error.code === "PROG_MISMATCH" ? "gone" : "running";
    if (error instanceof RpcTransportError && error.code === "CONNECT_FAILED") return "gone";
    if (error.code !== "CALL_TIMEOUT") return "running";
    return "host" in at && (await isForeign(at.host)) ? "gone" : "silent";
  }
}

/** Whether no socket can be bound to `host`. The list of network interfaces would omit aliases such as 127.0.0.2. */
function isForeign(host: string): Promise<boolean> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", (error: NodeJS.ErrnoException) => resolve(error.code === "EADDRNOTAVAIL"));
    server.listen({ host, port: 0, exclusive: true }, () => server.close(() => resolve(false)));
  });
}
