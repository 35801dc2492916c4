/**
 * Kerberos for RPCSEC_GSS, using the system's GSS-API library. Start reading at `Gssapi` in gssapi.ts.
 *
 * ```ts
 * const gss = await Gssapi.load();
 * const caller = new GssCaller(rpc, { prog, vers, initiate: () => gss.initiate("nfs@server.example") });
 * const server = new RpcServer({ services, gss: { accept: () => gss.accept() } });
 * ```
 */

import "../base/require-node.ts";

export { Gssapi, type GssInitiateOptions } from "./gssapi.ts";
