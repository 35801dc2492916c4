/**
 * The system chooses the source address of a reply from a wildcard socket, and it may differ from the address that was
 * called. Stateful firewalls drop such a reply. So each address gets a socket of its own where that is safe (ADR 43).
 */
import type { Socket } from "node:dgram";
import { readFileSync } from "node:fs";
import { networkInterfaces } from "node:os";
import { logFor } from "../../base/debug-log.ts";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import { takePublicLock } from "./public-lock.ts";
import { closeServerUdp, openServerUdp, type PortSharing } from "./udp-socket.ts";

const log = logFor("oncrpc:server");

/** The most addresses that get a socket by default on an unprivileged port. A container host can have thousands. */
const ADDRESSES_MAX = 64;
/** The most sockets that are kept for addresses that the machine no longer lists. */
const FORMER_ADDRESSES_MAX = 16;
/** How long to wait for another server that is binding the same port, which takes only a moment. */
const REBIND_PATIENCE_MS = 2_000;
/** The range of the interval between two checks for new addresses. */
const INTERVAL_MIN_MS = 1_000;
const INTERVAL_MAX_MS = 10_000;
/** Within that range, the checks take this share of the time, because listing many interfaces is slow. */
const CHECK_TIME_SHARE = 1 / 100;

/** The sockets of one UDP port of a server. */
export interface ServerSockets {
  readonly main: Socket;
  /** The additional sockets beside a wildcard socket, or undefined if the port cannot be shared. */
  readonly addresses?: AddressSockets;
}

interface SharedPort {
  readonly wildcard: string;
  readonly port: number;
  readonly ipv6Only: boolean;
  readonly sharing: PortSharing;
  readonly addressesLimit: number;
}

/**
 * Binds a server's sockets for one port. Rejects with the operating system's error on failure.
 * @param oneSocket  see `UdpListenOptions`
 */
export async function serverSockets(
  ip: string,
  port: number,
  ipv6Only: boolean,
  oneSocket: boolean | undefined,
): Promise<ServerSockets> {
  // Bind without sharing first, to detect another server on the port.
  const only = await openServerUdp(ip, port, ipv6Only, "none");
  // Use the system's spelling of the address, because a wildcard can be written in several ways.
  const { address: wildcard, port: bound } = only.address();
  const sharing = sharingFor(wildcard, port, ipv6Only, oneSocket);
  if (sharing === "none") return { main: only };
  // The port is free between the two sockets, and another server may bind it then. That server keeps its exclusive socket
  // while it waits for the lock, so this bind fails, and only one of the two listens.
  const release = await takePublicLock(`udp-port-${bound}`, REBIND_PATIENCE_MS);
  closeServerUdp(only);
  const main = await openServerUdp(wildcard, bound, ipv6Only, sharing).finally(release);
  const addressesLimit = oneSocket === false || isPrivileged(port) ? Number.POSITIVE_INFINITY : ADDRESSES_MAX;
  const addresses = new AddressSockets({ wildcard, port: bound, ipv6Only, sharing, addressesLimit });
  await addresses.update(() => false);
  return { main, addresses };
}

/** Keeps a socket for each address of the machine, while addresses come and go. The wildcard socket serves the rest. */
export class AddressSockets {
  private readonly shared: SharedPort;
  private readonly byAddress = new Map<string, Socket>();
  private serve: ((socket: Socket) => void) | undefined;
  private nextCheckMs = Number.POSITIVE_INFINITY;
  private hasWarned = false;
  private isClosed = false;

  constructor(shared: SharedPort) {
    this.shared = shared;
  }

  /** Calls `serve` for each present and future socket. */
  start(serve: (socket: Socket) => void): void {
    this.serve = serve;
    for (const socket of this.byAddress.values()) serve(socket);
  }

  /** Calls `update` if a check is due. */
  sweep(nowMs: number, isInUse: (socket: Socket) => boolean): void {
    if (nowMs >= this.nextCheckMs) void this.update(isInUse);
  }

  /**
   * Opens sockets for new addresses. It never rejects.
   * @param isInUse  whether a socket has yet to send a reply, and so must stay open
   */
  async update(isInUse: (socket: Socket) => boolean): Promise<void> {
    const { wildcard, ipv6Only, addressesLimit } = this.shared;
    this.nextCheckMs = Number.POSITIVE_INFINITY;
    const beganMs = performance.now();
    const listed = addressesBehind(wildcard, ipv6Only);
    const tookMs = performance.now() - beganMs;
    const missing = listed.filter((address) => !this.byAddress.has(address));
    if (missing.length > 0) this.closeFormer(new Set(listed), isInUse);
    const placesLeft = Math.max(0, addressesLimit - (listed.length - missing.length));
    await Promise.all(missing.slice(0, placesLeft).map((address) => this.open(address)));
    if (missing.length > placesLeft)
      this.warn(`only ${addressesLimit} addresses get a socket without oneSocket: false`);
    this.nextCheckMs =
      beganMs + Math.min(Math.max(INTERVAL_MIN_MS, tookMs / CHECK_TIME_SHARE), INTERVAL_MAX_MS);
  }

  close(): void {
    this.isClosed = true;
    for (const socket of this.byAddress.values()) closeServerUdp(socket);
    this.byAddress.clear();
  }

  /**
   * Closes the oldest sockets of unlisted addresses if there are too many. The others are kept, because a socket works
   * again when its address or its link returns, and a process that has dropped privileges could not bind a new one.
   */
  private closeFormer(listed: ReadonlySet<string>, isInUse: (socket: Socket) => boolean): void {
    const former = [...this.byAddress].filter(
      ([address, socket]) => !listed.has(address) && !isInUse(socket),
    );
    for (const [address, socket] of former.slice(0, -FORMER_ADDRESSES_MAX)) {
      this.byAddress.delete(address);
      closeServerUdp(socket);
    }
  }

  private warn(reason: string): void {
    if (this.hasWarned || this.isClosed) return;
    this.hasWarned = true;
    process.emitWarning(
      `UDP port ${this.shared.port} may not reply from the address that was called, because ${reason}`,
    );
  }

  private async open(address: string): Promise<void> {
    const { port, ipv6Only, sharing } = this.shared;
    let socket: Socket;
    try {
      socket = await openServerUdp(address, port, ipv6Only, sharing);
    } catch (error) {
      // The next check tries again. A new IPv6 address cannot be bound for a second or so, and a worker may be leaving.
      const isPassing = errnoOf(error) === "EADDRNOTAVAIL" || errnoOf(error) === "ABORT_ERR";
      const advice = "if this process has dropped privileges, restart it";
      if (!isPassing) this.warn(`it cannot bind new addresses: ${describeSystemError(error)}; ${advice}`);
      return;
    }
    if (this.isClosed) {
      closeServerUdp(socket);
      return;
    }
    this.byAddress.set(address, socket);
    this.serve?.(socket);
  }
}

function sharingFor(
  ip: string,
  port: number,
  ipv6Only: boolean,
  oneSocket: boolean | undefined,
): PortSharing {
  if (oneSocket === true || (ip !== "0.0.0.0" && ip !== "::")) return "none";
  // A worker may need its primary to bind a privileged port, and the primary cannot set SO_REUSEPORT.
  const mayNeedPrimary = isPrivileged(port) && process.getBuiltinModule("node:cluster").isWorker;
  if (canShareWithSameUser()) return mayNeedPrimary ? "anyUser" : "sameUser";
  if (oneSocket === false) return "anyUser";
  return isPrivileged(port) && addressesBehind(ip, ipv6Only).length > 0 ? "anyUser" : "none";
}

/** Whether the option `reusePort` works, and the system restricts it to one user. Deno ignores the option. */
export function canShareWithSameUser(): boolean {
  return process.platform === "linux" && !("deno" in process.versions);
}

/** Whether binding a port requires privileges. Containers often lower the boundary to 0. */
function isPrivileged(port: number): boolean {
  if (port === 0) return false;
  try {
    return port < Number(readFileSync("/proc/sys/net/ipv4/ip_unprivileged_port_start", "latin1"));
  } catch {
    return port < 1024;
  }
}

/**
 * Lists the local addresses that `wildcard` covers, except loopback and link-local IPv6 addresses. An address family
 * with only one address is omitted, because its replies always have the right source.
 */
function addressesBehind(wildcard: string, ipv6Only: boolean): string[] {
  const all = localAddresses().filter(({ address }) => !/^(127\.|::1$|fe80:)/.test(address));
  const several = (wanted: string): string[] => {
    const addresses = new Set(all.filter(({ family }) => family === wanted).map(({ address }) => address));
    return addresses.size > 1 ? [...addresses] : [];
  };
  if (wildcard === "0.0.0.0") return several("IPv4");
  // Use the mapped form, so that a client has the same address in the duplicate request cache on every socket.
  const mapped = ipv6Only ? [] : several("IPv4").map((address) => `::ffff:${address}`);
  return [...mapped, ...several("IPv6")];
}

function localAddresses(): { readonly family: string; readonly address: string }[] {
  try {
    return Object.values(networkInterfaces()).flatMap((some) => some ?? []);
  } catch (error) {
    // Listing needs a netlink socket, which a sandbox may forbid.
    log("cannot list the machine's addresses: %s", error);
    return [];
  }
}
