import { readFileSync } from "node:fs";
import { isIP } from "node:net";
import { describeSystemError } from "../../base/system-error.ts";
import { Gssapi } from "../../gssapi/index.ts";
import { RPCB_PORT } from "../../oncrpc/gen/rpcbind.ts";
import {
  authSys,
  boundTransport,
  boundUdp,
  type ClientTransport,
  GssCaller,
  type HostPort,
  type LocalEnd,
  parseAddress,
  type RpcCaller,
  RpcClient,
  RpcUdpClient,
  tcpTransport,
  tlsTransport,
  unixTransport,
} from "../../oncrpc/index.ts";
import { UDP_MESSAGE_MAX } from "../../oncrpc/udp/udp-socket.ts";
import type { XdrReaderOptions } from "../../xdr/index.ts";
import { Exit, Failure } from "./failure.ts";

export const PROTECTIONS = { krb5: "none", krb5i: "integrity", krb5p: "privacy" } as const;

export interface CallFlags extends LocalEnd {
  readonly udp?: true;
  readonly tls?: true;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly rpcbindPort?: number;
  readonly auth?: "none" | "sys" | keyof typeof PROTECTIONS;
  readonly uid?: number;
  readonly gid?: number;
  readonly gids?: number[];
  readonly service?: string;
  readonly timeoutMs: number;
  readonly limitMib: number;
}

interface Program {
  readonly prog: number;
  readonly vers: number;
}

export interface Connection {
  readonly caller: RpcCaller;
  readonly close: () => Promise<void>;
}

const UNIX = "unix:";
/** The placeholder for an omitted port, which is then looked up with rpcbind. */
const BY_RPCBIND = -1;

/** Creates a client for `server`, which is `HOST:PORT`, `unix:PATH`, or `HOST` to look up the port with rpcbind. */
export async function connect(
  server: string,
  { prog, vers }: Program,
  flags: CallFlags,
  xdr: XdrReaderOptions,
): Promise<Connection> {
  const { uid, gid, gids, timeoutMs, udp, rpcbindPort = RPCB_PORT, reservedPort, localAddress } = flags;
  const ids = { ...(uid !== undefined && { uid }), ...(gid !== undefined && { gid }), ...(gids && { gids }) };
  const auth = flags.auth ?? (Object.keys(ids).length > 0 ? "sys" : "none");
  if (auth !== "sys" && Object.keys(ids).length > 0)
    throw new Failure(Exit.USAGE, "--uid, --gid and --gids require --auth sys");
  if (isIP(flags.localAddress ?? "::") === 0)
    throw new Failure(Exit.USAGE, "--local-address must be an IP address");
  const options = { timeoutMs, xdr, ...(auth === "sys" && { credential: authSys(ids) }) };
  const at = server.startsWith(UNIX) ? undefined : parseAddress(server, BY_RPCBIND);
  const isTls = (flags.tls ?? flags.ca ?? flags.cert ?? flags.key) !== undefined;
  const isKerberos = auth !== "none" && auth !== "sys";
  if (at === undefined && (udp || isTls))
    throw new Failure(Exit.USAGE, "--udp and --tls cannot be used with a Unix-domain socket");
  if (udp && (isTls || isKerberos))
    throw new Failure(Exit.USAGE, "--udp cannot be used with TLS or Kerberos");
  const program = { ...flags, prog, vers };
  if (at !== undefined && udp) {
    const target = at.port === BY_RPCBIND ? boundUdp({ prog, vers, rpcbindPort, host: at.host }) : at;
    const rpc = new RpcUdpClient(target, {
      ...options,
      reservedPort,
      localAddress,
      callLimitBytes: UDP_MESSAGE_MAX,
    });
    return { caller: rpc, close: async () => rpc.close() };
  }
  const transport = at === undefined ? unixTransport(server.slice(UNIX.length)) : overTcp(at, program, isTls);
  const rpc = new RpcClient(transport, { ...options, recordLimitBytes: flags.limitMib * 2 ** 20 });
  if (!isKerberos) return { caller: rpc, close: async () => rpc.close() };
  const gss = await Gssapi.load();
  const { service = `nfs@${at?.host ?? "localhost"}` } = flags;
  const caller = new GssCaller(rpc, {
    prog,
    vers,
    protection: PROTECTIONS[auth],
    initiate: () => gss.initiate(service),
  });
  return { caller, close: () => caller.close().then(() => rpc.close()) };
}

function overTcp({ host, port }: HostPort, program: Program & CallFlags, isTls: boolean): ClientTransport {
  const { prog, vers, ca, cert, key, rpcbindPort = RPCB_PORT, reservedPort, localAddress } = program;
  const localEnd = { reservedPort, localAddress };
  const tls = isTls
    ? { ...(ca && { ca: read(ca) }), ...(cert && { cert: read(cert) }), ...(key && { key: read(key) }) }
    : undefined;
  if (port === BY_RPCBIND) return boundTransport({ prog, vers, host, rpcbindPort, ...localEnd, tls });
  if (tls === undefined) return tcpTransport({ host, port }, localEnd);
  return tlsTransport({ host, port }, { prog, vers, ...localEnd, ...tls });
}

function read(path: string): Buffer {
  try {
    return readFileSync(path);
  } catch (error) {
    throw new Failure(Exit.USAGE, `cannot read ${path}: ${describeSystemError(error)}`);
  }
}
