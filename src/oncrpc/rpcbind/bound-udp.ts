import { isIPv6 } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { checkOptions, type OptionNames } from "../../base/options.ts";
import type { HostPort } from "../address.ts";
import { RpcBindingError } from "../errors.ts";
import { RPCB_PORT } from "../gen/rpcbind.ts";
import { UDP_LOOKUP_TIMEOUT_MS } from "../policy.ts";
import { RpcUdpClient } from "../udp/udp-client.ts";
import { hostAddresses, type UdpOrigin, type UdpTarget } from "../udp/udp-target.ts";
import { AS_DEVICES_ANSWER, findAddress } from "./find-port.ts";
import { parseUniversalAddress } from "./universal-address.ts";

/** A UDP program to look up with rpcbind. */
export interface BoundUdpTarget {
  readonly prog: number;
  readonly vers: number;
  /** The machine that serves the program. Default: the local machine. */
  readonly host?: string;
  /** The UDP port of the host's rpcbind. Default: 111. */
  readonly rpcbindPort?: number;
}

const BOUND_UDP_NAMES: OptionNames<BoundUdpTarget> = {
  prog: "value",
  vers: "value",
  host: "value",
  rpcbindPort: "value",
};

/** The least time to wait for the remaining lookups after one has succeeded, like the Resolution Delay of RFC 8305 §3. */
const OTHER_LOOKUPS_MIN_MS = 50;

/**
 * Returns a UDP target that looks up a program's port with rpcbind.
 * `new RpcUdpClient(boundUdp({ host, prog, vers }))` corresponds to `clnt_create(host, prog, vers, "udp")`.
 *
 * The first call performs the lookup, over UDP. The lookup is repeated after a call times out or the port
 * becomes unreachable. If the program is not registered, calls fail with an `RpcTransportError` whose cause
 * is an `RpcBindingError`.
 */
export function boundUdp(target: BoundUdpTarget): UdpTarget {
  checkOptions(target, BOUND_UDP_NAMES);
  const { prog, vers, host = "localhost" } = target;
  return {
    target: `program ${prog} version ${vers} on ${host}`,
    locate: async (signal, origin) => locate({ ...origin, ...target }, await hostAddresses(host), signal),
  };
}

/**
 * Queries rpcbind at all of the host's addresses in parallel, and returns the ports in the order of the replies. The first
 * port may be a stale registration, so the client needs the others too. Some addresses may never reply, so after the
 * first success the other lookups get only as much time again.
 */
async function locate(
  target: BoundUdpTarget,
  addresses: readonly string[],
  signal: AbortSignal,
): Promise<HostPort[]> {
  const done = new AbortController();
  const either = AbortSignal.any([signal, done.signal]);
  const startMs = performance.now();
  const found: HostPort[] = [];
  const lookups = addresses.map(async (address) => {
    found.push(await ask(target, address, either));
  });
  try {
    await Promise.any(lookups);
    const waitMs = Math.max(performance.now() - startMs, OTHER_LOOKUPS_MIN_MS);
    await Promise.race([Promise.allSettled(lookups), sleep(waitMs, undefined, { signal: either })]);
    return [...found];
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
    { timeoutMs: UDP_LOOKUP_TIMEOUT_MS, xdr: AS_DEVICES_ANSWER, localAddress, anyAddress },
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
