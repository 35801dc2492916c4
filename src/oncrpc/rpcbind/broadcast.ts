import { decodeXdr, encodeXdr, XdrError } from "../../xdr/index.ts";
import type { HostPort } from "../address.ts";
import {
  PMAP_IPPROTO_TCP,
  PMAP_IPPROTO_UDP,
  PMAPPROC_CALLIT,
  PMAPPROC_GETPORT,
  RPCB_PORT,
} from "../gen/rpcbind.ts";
import { withRpcDefaults } from "../message/leniency.ts";
import type { Procedure } from "../procedure.ts";
import { type BroadcastOptions, type BroadcastReply, broadcastCall } from "../udp/broadcast-call.ts";
import { AS_DEVICES_ANSWER } from "./find-port.ts";

/**
 * Calls a procedure on every machine of the local networks, like `clnt_broadcast` in C. Each machine's
 * rpcbind forwards the call over UDP, but only if it was started with `-r`.
 *
 * Yields one reply per server as the replies arrive; `from` is the program's address. Servers that fail or
 * deny the call are skipped. The iteration ends at the timeout, or when the caller leaves the loop.
 *
 * @param options  set `port` to call the programs directly at that port, without rpcbind
 * @throws RpcTransportError `CONNECT_FAILED` if the call cannot be sent, or there is no broadcast network
 * @throws RpcProtocolError `RECORD_TOO_LARGE` if the call is too large
 * @throws XdrError if `args` do not match their type
 */
export async function* broadcast<Args, Result>(
  procedure: Procedure<Args, Result>,
  args: Args,
  { port, ...options }: BroadcastOptions & { readonly port?: number } = {},
): AsyncGenerator<BroadcastReply<Result>, void, undefined> {
  if (port !== undefined) {
    yield* broadcastCall(procedure, args, port, options);
    return;
  }
  const { prog, vers, proc } = procedure;
  const passed = { prog, vers, proc, args: encodeXdr(procedure.args, args) };
  for await (const { from, result } of broadcastCall(PMAPPROC_CALLIT, passed, RPCB_PORT, options)) {
    try {
      const ownResult = decodeXdr(procedure.result, result.res, withRpcDefaults(options.xdr));
      yield { from: { host: from.host, port: result.port }, result: ownResult };
    } catch (error) {
      // Skip a reply that cannot be decoded, so that one server with a different `.x` file does not end the broadcast.
      if (!(error instanceof XdrError)) throw error;
    }
  }
}

/**
 * Finds the machines on the local networks that serve a program, by broadcasting an rpcbind lookup. VXI-11
 * instruments are discovered in this way.
 *
 * @param program  the program, its version and the transport that it uses
 * @throws RpcTransportError `CONNECT_FAILED` if the lookup cannot be sent, or there is no broadcast network
 */
export async function* discover(
  program: { readonly prog: number; readonly vers: number; readonly netid: "tcp" | "udp" },
  options: BroadcastOptions = {},
): AsyncGenerator<HostPort, void, undefined> {
  const { prog, vers, netid } = program;
  const prot = netid === "tcp" ? PMAP_IPPROTO_TCP : PMAP_IPPROTO_UDP;
  const question = { prog, vers, prot, port: 0 };
  const lenient = { ...options, xdr: options.xdr ?? AS_DEVICES_ANSWER };
  // Skip replies with port 0, which means that the machine does not serve the program.
  for await (const { from, result } of broadcastCall(PMAPPROC_GETPORT, question, RPCB_PORT, lenient))
    if (result !== 0) yield { host: from.host, port: result };
}
