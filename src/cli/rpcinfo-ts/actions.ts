import { closing } from "../../base/closing.ts";
import { connectRpcbind, type Registration, RpcbindClient } from "../../oncrpc/index.ts";
import { type Transport, transportOf } from "../../oncrpc/rpcbind/netid.ts";
import { type ServiceClient, serviceClient } from "../../oncrpc/rpcbind/service-client.ts";
import type { RpcbindVersion } from "../../oncrpc/rpcbind/version-fallback.ts";
import { RpcinfoFailure, usageError } from "./failure.ts";
import { ping } from "./ping.ts";
import { findProgram, hostAddress, rpcbindAt, transportTo, universalAddressOf } from "./places.ts";
import type { ProgramNames } from "./program-names.ts";
import { addressTable, fullTable, portTable, shortTable } from "./registration-tables.ts";
import { argumentsOf, programOf, type RpcinfoRequest, versionOf } from "./request.ts";
import { statisticsText } from "./statistics-text.ts";

/** The operations of `rpcinfo-ts`, named after their flags. `list` and `ping` have no flag. */
export type ActionName = "a" | "d" | "l" | "m" | "p" | "s" | "t" | "u" | "list" | "ping";

/**
 * The implementation of each operation. It returns true on success, or false after printing a failure. It may also
 * throw `RpcinfoFailure`, `RpcError`, or `CommanderError` for invalid usage.
 */
export const ACTIONS: Readonly<Record<ActionName, (request: RpcinfoRequest) => Promise<boolean>>> = {
  list: (request) => list(request, fullTable),
  s: (request) => list(request, shortTable),
  p: listPorts,
  m: printStatistics,
  l: listAddresses,
  t: (request) => pingByProtocol(request, ["tcp", "tcp6"]),
  u: (request) => pingByProtocol(request, ["udp", "udp6"]),
  a: pingAddress,
  d: unregister,
  ping: pingOnTransport,
};

/** The timeouts for calls to rpcbind and for pings, which match those of the standard rpcinfo. */
const RPCBIND_TIMEOUT_MS = 60_000;
const PING_TIMEOUT_MS = 10_000;

async function list(
  request: RpcinfoRequest,
  table: (registrations: readonly Registration[], names: ProgramNames) => string,
): Promise<boolean> {
  const [host] = argumentsOf(request, 0, 1, "a host");
  const registrations = await withRpcbind(request, host, (rpcbind) => rpcbind.dump());
  request.print(table(registrations, request.names));
  return true;
}

async function listPorts(request: RpcinfoRequest): Promise<boolean> {
  const [host] = argumentsOf(request, 0, 1, "a host");
  const registrations = await withRpcbind(request, host, (rpcbind) => rpcbind.dump(), [2]);
  request.print(portTable(registrations, request.names));
  return true;
}

async function printStatistics(request: RpcinfoRequest): Promise<boolean> {
  const [host] = argumentsOf(request, 0, 1, "a host");
  const statistics = await withRpcbind(request, host, (rpcbind) => rpcbind.getStat());
  request.print(statisticsText(statistics, request.names));
  return true;
}

async function listAddresses(request: RpcinfoRequest): Promise<boolean> {
  const [host, program, version] = argumentsOf(request, 3, 3, "a host, a program and a version");
  const bound = { prog: programOf(request, program!), vers: versionOf(version!) };
  const addresses = await withRpcbind(request, host, (rpcbind) => rpcbind.getAddrList(bound));
  request.print(addressTable(bound, addresses, request.names));
  return true;
}

async function unregister(request: RpcinfoRequest): Promise<boolean> {
  const [program, version] = argumentsOf(request, 2, 2, "a program and a version");
  const { netid } = request;
  if (netid !== undefined) requireTransport(netid);
  const bound = { prog: programOf(request, program!), vers: versionOf(version!) };
  await using rpcbind = closing(await connectRpcbind(request.place, { timeoutMs: RPCBIND_TIMEOUT_MS }));
  if (await rpcbind.unset(netid === undefined ? bound : { ...bound, netid })) return true;
  throw new RpcinfoFailure(
    `could not delete the registration of program ${bound.prog} version ${bound.vers}: only its owner or the superuser can delete it`,
  );
}

/** Implements `-T transport host prog [vers]`, which pings a program at its registered address. */
async function pingOnTransport(request: RpcinfoRequest): Promise<boolean> {
  const [host, program, version] = argumentsOf(request, 2, 3, "a host, a program and an optional version");
  const { netid } = request;
  if (netid === undefined) throw usageError("choose a transport with -T, -t or -u");
  requireTransport(netid);
  const prog = programOf(request, program!);
  const vers = version === undefined ? undefined : versionOf(version);
  return pingBound(request, netid, host!, prog, vers);
}

/** Implements `-t` and `-u`, which ping over TCP or UDP. A host without an IPv4 address is called over IPv6. */
async function pingByProtocol(request: RpcinfoRequest, netids: readonly [string, string]): Promise<boolean> {
  const [host, program, version] = argumentsOf(request, 2, 3, "a host, a program and an optional version");
  const prog = programOf(request, program!);
  const vers = version === undefined ? undefined : versionOf(version);
  const netid = await transportTo(host!, netids);
  if (request.port === undefined) return pingBound(request, netid, host!, prog, vers);
  const address = await hostAddress(netid, host!, request.port);
  return pingWith(serviceClient(netid, address, { timeoutMs: PING_TIMEOUT_MS }), request, prog, vers);
}

/** Implements `-a address -T transport prog [vers]`, which pings a program without consulting rpcbind. */
async function pingAddress(request: RpcinfoRequest): Promise<boolean> {
  const [program, version] = argumentsOf(request, 1, 2, "a program and an optional version");
  const { netid, address } = request;
  if (netid === undefined) throw usageError("-a needs -T to specify the transport of the address");
  requireTransport(netid);
  const prog = programOf(request, program!);
  const vers = version === undefined ? undefined : versionOf(version);
  const client = serviceClient(netid, universalAddressOf(address!, netid), { timeoutMs: PING_TIMEOUT_MS });
  return pingWith(client, request, prog, vers);
}

async function pingBound(
  request: RpcinfoRequest,
  netid: string,
  host: string,
  prog: number,
  vers: number | undefined,
): Promise<boolean> {
  const bound = { prog, vers: vers ?? 0, netid };
  const rpcbind = await rpcbindAt(netid, host, request.place);
  const client = serviceClient(netid, rpcbind, { timeoutMs: PING_TIMEOUT_MS });
  const address = await findProgram(new RpcbindClient(client), bound, rpcbind).finally(() => client.close());
  if (address === undefined) {
    const version = vers === undefined ? "" : ` version ${vers}`;
    throw new RpcinfoFailure(`program ${prog}${version} is not registered on ${host} for ${netid}`);
  }
  return pingWith(serviceClient(netid, address, { timeoutMs: PING_TIMEOUT_MS }), request, prog, vers);
}

function pingWith(
  client: ServiceClient,
  { output }: RpcinfoRequest,
  prog: number,
  vers: number | undefined,
): Promise<boolean> {
  return ping(client, prog, vers, output).finally(() => client.close());
}

/**
 * Runs `ask` with a client for the host's rpcbind, over the `-T` transport or TCP. Without a host, it uses the local
 * rpcbind's socket.
 */
async function withRpcbind<T>(
  request: RpcinfoRequest,
  host: string | undefined,
  ask: (rpcbind: RpcbindClient) => Promise<T>,
  versions?: readonly RpcbindVersion[],
): Promise<T> {
  const { netid, place } = request;
  const timeouts = { timeoutMs: RPCBIND_TIMEOUT_MS };
  const options = versions === undefined ? {} : { versions };
  if (host === undefined) {
    const rpcbind = await connectRpcbind(place, { ...timeouts, ...options });
    return ask(rpcbind).finally(() => rpcbind.close());
  }
  if (netid !== undefined) requireTransport(netid);
  const address = netid === undefined ? { host, port: place.port } : await rpcbindAt(netid, host, place);
  const client = serviceClient(netid ?? "tcp", address, timeouts);
  return ask(new RpcbindClient(client, options)).finally(() => client.close());
}

function requireTransport(netid: string): Transport {
  const transport = transportOf(netid);
  if (transport === undefined)
    throw usageError(`unknown transport ${netid}; use tcp, udp, tcp6, udp6 or local`);
  return transport;
}
