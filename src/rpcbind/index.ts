/**
 * The port mapper (RFC 1833), to run inside a server's own process.
 * Start reading at `RpcbindServer` in rpcbind-server.ts. binder.ts implements the procedures.
 *
 * ```ts
 * const rpcbind = await RpcbindServer.start({ hosts: ["0.0.0.0"] });
 * rpcbind.register({ prog: CALC, vers: CALC_V1, netid: "tcp", at: await server.listen({ host: "0.0.0.0" }) });
 * ```
 */

import "../base/require-node.ts";

export { RpcbindServer } from "./rpcbind-server.ts";
export type { RpcbindServerOptions } from "./server-options.ts";
