import { isIPv6 } from "node:net";
import type { HostPort } from "../address.ts";
import { RpcBindingError } from "../errors.ts";
import { RPCB_PORT } from "../gen/rpcbind.ts";
import { RpcUdpClient } from "../udp/udp-client.ts";
import { hostAddresses, type UdpOrigin, type UdpTarget } from "../udp/udp-target.ts";
import { AS_DEVICES_ANSWER, findAddress } from "./find-port.ts";
import { parseUniversalAddress } from "./universal-address.ts";

/** A program that is served over UDP, to be found by rpcbind. */
export interface BoundUdpTarget {
  readonly prog: number;
  readonly vers: number;
  /** The machine that serves it. Default: this one. */
  readonly host?: string;
  /** UDP port of rpcbind there. Default: 111. */
  readonly rpcbindPort?: number;
}

const LOOKUP_TIMEOUT_MS = 10_000;

/**
 * Finds a program that is known by its number only, for a client over UDP:
 * `new RpcUdpClient(boundUdp({ host, prog, vers }))` is what `clnt_create(host, prog, vers, "udp")` is in C.
 *
 * The rpcbind of the host is asked at the first call, over UDP, and again at the next call after the system
 * said that nobody is at the port any more. Calls fail with `RpcBindingError`, as the cause of an
 * `RpcTransportError`, when the program is not registered.
 */
export function boundUdp(target: BoundUdpTarget): UdpTarget {
  const { prog, vers, host = "localhost" } = target;
  return {
    target: `program ${prog} version ${vers} on ${host}`,
    locate: async (signal, origin) => [
      await locate({ ...origin, ...target }, await hostAddresses(host), signal),
    ],
  };
}

/** Asks at all addresses of the host at once, since some may not answer. */
async function locate(
  target: BoundUdpTarget,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<HostPort> {
  const done = new AbortController();
  const either = AbortSignal.any([signal, done.signal]);
  try {
    return await Promise.any(addresses.map((address) => ask(target, address, either)));
  } catch (error) {
    throw error instanceof AggregateError ? error.errors[0] : error;
  } finally {
    done.abort();
  }
}

async function ask(target: BoundUdpTarget & UdpOrigin, host: string, signal: AbortSignal): Promise<HostPort> {
  const { prog, vers, rpcbindPort = RPCB_PORT, localAddress, anyAddress } = target;
  const rpc = new RpcUdpClient(
    { host, port: rpcbindPort },
    { timeoutMs: LOOKUP_TIMEOUT_MS, xdr: AS_DEVICES_ANSWER, localAddress, anyAddress },
  );
  try {
    const netid = isIPv6(host) ? "udp6" : "udp";
    const address = await findAddress(rpc, { prog, vers, netid }, signal);
    const service = address === undefined ? undefined : parseUniversalAddress(address);
    if (service !== undefined && "port" in service) return { host, port: service.port };
    const message = `program ${prog} version ${vers} is not registered with the rpcbind at ${rpc.target} for ${netid}`;
    throw new RpcBindingError("NOT_REGISTERED", message);
  } finally {
    rpc.close();
  }
}
