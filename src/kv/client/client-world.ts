import { isIP } from "node:net";
import { formatAddress, type HostPort } from "../../oncrpc/address.ts";
import { avoidAddress } from "../../oncrpc/stream/address-race.ts";
import type { ClientTransport } from "../../oncrpc/stream/byte-stream.ts";
import { addressesOf, hasSeveralServers, pendingLookup } from "../../oncrpc/stream/look-up.ts";
import type { CertifiedTransport } from "../platform/certs/transport.ts";
import type { LivenessClock } from "../platform/liveness/connection-race.ts";
import { RpcLinks } from "../platform/liveness/rpc-links.ts";
import type { Silence } from "../platform/liveness/watched-link.ts";
import type { Clock, Link } from "../platform/ports.ts";
import { processClock } from "../platform/process-clock.ts";
import { RECONNECT_BACKOFF } from "./policy.ts";
import { Lull } from "./watches/lull.ts";

/** Creates the transport for one server. The default transport is TCP. */
export type TransportFactory = (server: HostPort) => ClientTransport;

/** A clock that never runs liveness checks. It is for connections within the process, which cannot die. */
export const WITHOUT_CHECKS: LivenessClock = { ...processClock, every: () => () => {} };

const WALL_CLOCK_JUMP_MS = 50;

const PROCESS_LULL = new Lull(processClock);

/** A client's link to one server. */
export interface ServerLink extends Link {
  /** How many calls wait for their reply. */
  readonly callsInFlight: number;
  /** When response data last arrived, apart from the few bytes of pings and other small responses. */
  readonly lastDataMs: number;
  /** Whether a silent new connection is still open, because the server may just be slow. */
  readonly hasSlowConnection?: boolean | undefined;
  /** The IP address and port of the latest connection. */
  readonly peer?: string | undefined;
  /** Whether the client's certificate was replaced after the latest connection had presented it. */
  readonly hasOldCertificate?: (() => boolean) | undefined;
}

/** What the process knows about host names and their addresses. */
interface HostNames {
  readonly pendingLookup: typeof pendingLookup;
  readonly hasSeveralServers: typeof hasSeveralServers;
  readonly avoidAddress: typeof avoidAddress;
  resolveAhead(host: string): void;
}

/**
 * A client's access to time, randomness and the network. The simulator supplies its own, and so runs the real client.
 */
export interface ClientWorld extends Clock {
  /** Calls `look` periodically, without keeping the process alive. Returns a function that stops it. */
  every(periodMs: number, look: () => void): () => void;
  /** A monotonic clock like `nowMs`, which also runs while the machine sleeps. */
  bootMs(): number;
  /** Absent if the world has no DNS. */
  readonly names?: HostNames;
  /** Shared by all clients of a process. Absent if their work takes no time, as in the simulator. */
  readonly lull?: Pick<Lull, "wait">;
  /** Logs a problem for which the application has set no callback. */
  warn?(message: string, code: string): void;
  /** Returns a random number from 0 up to, but not including, 1. */
  random(): number;
  /** Returns `count` cryptographically random bytes. */
  bytes(count: number): Uint8Array;
  /**
   * Creates a link to `server`, which connects on first use and reconnects as needed.
   * @param onConnect  called for each new connection
   * @param onSilence  called when a silent connection has been pinged
   */
  link(server: HostPort, onConnect: () => void, onSilence?: (silence: Silence) => void): ServerLink;
}

export function emitWarning(message: string, code: string): void {
  process.emitWarning(message, { code });
}

export function realWorld(transport: TransportFactory, clock: LivenessClock = processClock): ClientWorld {
  const links = new RpcLinks({ backoff: RECONNECT_BACKOFF });
  // Host names are resolved in advance only after a connection has reached a network port, because a custom transport
  // may not use DNS.
  let hasReachedPort = false;
  const resolveAhead = (host: string): void => {
    if (hasReachedPort && host !== "localhost" && isIP(host) === 0) addressesOf(host).catch(() => {});
  };
  return {
    ...processClock,
    every: clock.every,
    names: { pendingLookup, hasSeveralServers, avoidAddress, resolveAhead },
    timeOfDayMs: () => Date.now(),
    endOfTurn: (callback) => void setImmediate(callback),
    lull: PROCESS_LULL,
    bootMs: bootClock(),
    warn: emitWarning,
    random: () => Math.random(),
    bytes: (count) => crypto.getRandomValues(new Uint8Array(count)),
    link(server, onConnect, onSilence) {
      const address = formatAddress(server.host, server.port);
      const serverTransport: CertifiedTransport = transport(server);
      const { ownCertificate } = serverTransport;
      let presented: string | undefined;
      const events = {
        onSilence,
        onConnect(): void {
          hasReachedPort ||= /[\d\]]:\d+$/.test(link.peer ?? "");
          presented = ownCertificate?.presented();
          onConnect();
        },
        onDisconnect(): void {
          if (link.peer !== undefined) avoidAddress(link.peer);
        },
      };
      const link = links.link(address, serverTransport, events, clock);
      if (ownCertificate === undefined) return link;
      return Object.assign(link, { hasOldCertificate: () => ownCertificate.isReplaced(presented) });
    },
  };
}

/**
 * Returns a monotonic clock that includes the time that the machine has slept. The system's uptime is coarse and slow
 * to read, so it is read only when the wall clock has jumped, as it does after a sleep.
 */
function bootClock(): () => number {
  const lead = (): number => {
    // Loaded on demand, because only leases, locks and caches use this clock.
    const { uptime } = process.getBuiltinModule("node:os");
    return uptime() * 1_000 - performance.now();
  };
  let first: number | undefined;
  let dayLeadMs = 0;
  let sleptMs = 0;
  return () => {
    const nowMs = performance.now();
    if (Math.abs(Date.now() - nowMs - dayLeadMs) > WALL_CLOCK_JUMP_MS) {
      dayLeadMs = Date.now() - nowMs;
      first ??= lead();
      sleptMs = Math.max(sleptMs, lead() - first);
    }
    return nowMs + sleptMs;
  };
}
