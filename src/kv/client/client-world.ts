import { isIP } from "node:net";
import { loadBuiltin } from "../../base/load-builtin.ts";
import { formatAddress, type HostPort } from "../../oncrpc/address.ts";
import { avoidAddress } from "../../oncrpc/stream/address-race.ts";
import type { ClientTransport } from "../../oncrpc/stream/byte-stream.ts";
import { addressesOf, hasSeveralServers, pendingLookup } from "../../oncrpc/stream/look-up.ts";
import { tcpTransport } from "../../oncrpc/stream/tcp-stream.ts";
import { processClock, RpcLinks } from "../platform/liveness/rpc-links.ts";
import type { LivenessClock } from "../platform/liveness/watched-link.ts";
import type { Clock, Link } from "../platform/ports.ts";

/** Creates the transport for one server. The default transport is TCP. */
export type TransportFactory = (server: HostPort) => ClientTransport;

/** Between rounds over all servers a call waits by itself, so connections need not be held back for long. */
const RECONNECT_BACKOFF = { minMs: 10, maxMs: 100 };

/** A connection within the process cannot die, so it is never checked. */
const WITHOUT_CHECKS: LivenessClock = { ...processClock, every: () => () => {} };

const JUMP_MS = 50;

/** The way to one server, and what goes over it. */
export interface ServerLink extends Link {
  /** How many calls wait for their reply. */
  readonly callsInFlight: number;
  /** The IP address and port of the latest connection. */
  readonly peer?: string | undefined;
}

/** What the process knows about host names and their addresses. */
interface HostNames {
  readonly pendingLookup: typeof pendingLookup;
  readonly hasSeveralServers: typeof hasSeveralServers;
  readonly avoidAddress: typeof avoidAddress;
  resolveAhead(host: string): void;
}

/** The world as a client sees it. The simulator plugs in its own, and so runs the very same client. */
export interface ClientWorld extends Pick<Clock, "nowMs" | "timeOfDayMs" | "after"> {
  /**
   * Calls `look` again and again, as long as the process has anything else to do. Returns a function that
   * ends it.
   */
  every(periodMs: number, look: () => void): () => void;
  /** As `nowMs`, but it also runs while the machine sleeps. Nobody can set it. */
  bootMs(): number;
  /** Calls go in plain text, so nobody knows who makes them. Default: false. */
  readonly isPlain?: boolean;
  /** KV_BUSY ends a call at once, because a front end leaves the retry to its own client. Default: false. */
  readonly failsWhenBusy?: boolean;
  /**
   * The server runs in this process. Its connection cannot break, and a call does not time out while the server is
   * working through the calls before it. Default: false.
   */
  readonly isInProcess?: boolean;
  /** The user has not chosen the timeout, so calls get more time for a distant server or slow DNS. Default: false. */
  readonly extendsTimeouts?: boolean;
  /** Absent if the world has no DNS. */
  readonly names?: HostNames;
  /** From 0 to 1. */
  random(): number;
  /** `count` bytes that nobody can foresee. */
  bytes(count: number): Uint8Array;
  /**
   * A way to `server`; it connects when it is used, and again after a disconnection.
   * @param onConnect  called each time a connection was made
   */
  link(server: HostPort, onConnect: () => void): ServerLink;
}

export function realWorld(transport: TransportFactory): ClientWorld {
  const links = new RpcLinks({ backoff: RECONNECT_BACKOFF });
  // With a custom transport, the host names may have nothing to do with DNS.
  let hasReachedPort = false;
  const resolveAhead = (host: string): void => {
    if (hasReachedPort && host !== "localhost" && isIP(host) === 0) addressesOf(host).catch(() => {});
  };
  return {
    ...processClock,
    isPlain: transport === tcpTransport,
    names: { pendingLookup, hasSeveralServers, avoidAddress, resolveAhead },
    timeOfDayMs: () => Date.now(),
    bootMs: bootClock(),
    after(delayMs, callback) {
      const timer = setTimeout(callback, delayMs);
      return () => clearTimeout(timer);
    },
    random: () => Math.random(),
    bytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
    link(server, onConnect) {
      const clock = this.isInProcess === true ? WITHOUT_CHECKS : processClock;
      const address = formatAddress(server.host, server.port);
      const events = {
        onConnect(): void {
          hasReachedPort ||= /[\d\]]:\d+$/.test(link.peer ?? "");
          onConnect();
        },
        onDisconnect(): void {
          if (link.peer !== undefined) avoidAddress(link.peer);
        },
      };
      const link = links.link(address, transport(server), events, clock);
      return link;
    },
  };
}

/** The system's uptime is coarse and slow to read, so it is asked only when the time of day has jumped, as after a sleep. */
function bootClock(): () => number {
  const lead = (): number => {
    // Only what holds a lease needs it.
    const { uptime } = loadBuiltin("node:os");
    return uptime() * 1_000 - performance.now();
  };
  let first: number | undefined;
  let dayLeadMs = 0;
  let sleptMs = 0;
  return () => {
    const nowMs = performance.now();
    if (Math.abs(Date.now() - nowMs - dayLeadMs) > JUMP_MS) {
      dayLeadMs = Date.now() - nowMs;
      first ??= lead();
      sleptMs = Math.max(sleptMs, lead() - first);
    }
    return nowMs + sleptMs;
  };
}
