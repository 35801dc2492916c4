import { GUEST_MS } from "../policy.ts";
import type { ServerConnection } from "./server-connection.ts";
import type { ServerLimits } from "./server-limits.ts";

/** The share of a lowered limit by which connections may exceed it, and by which they fall below it when some are closed. */
const SLACK_SHARE = 1 / 32;

/** The connections of a server, whose number is limited. */
export class ConnectionSlots implements Iterable<ServerConnection> {
  /** Connections that were closed to make room for others. */
  evicted = 0;
  /** The evicted connections that were new or in their TLS handshake, and so had no chance to finish a call. */
  evictedEarly = 0;
  /** The connections that were closed because the server's owner needed their memory. */
  shed = 0;
  private readonly limits: ServerLimits;
  /** `connectionsLimit`, or less while memory is short. */
  private limit: number;
  /** `guestsLimit`, or less while memory is short. */
  private guestsLimit: number;
  private readonly newConnectionMs: number;
  /** All connections, with their arrival times. */
  private readonly connections = new Map<ServerConnection, number>();
  /** The connections that were admitted temporarily above `connectionsLimit`. */
  private readonly guests = new Set<ServerConnection>();

  /** @param newConnectionMs  see `RpcServerOptions.newConnectionMs` */
  constructor(limits: ServerLimits, newConnectionMs: number) {
    this.limits = limits;
    this.limit = limits.connectionsLimit;
    this.guestsLimit = limits.guestsLimit;
    this.newConnectionMs = newConnectionMs;
  }

  get size(): number {
    return this.connections.size;
  }

  [Symbol.iterator](): Iterator<ServerConnection> {
    return this.connections.keys();
  }

  /**
   * Finds room for a new connection, and evicts another connection if necessary.
   * @returns `slot` for normal admission, `guest` for temporary admission, or null if the server is full
   */
  find(): "slot" | "guest" | null {
    if (this.connections.size < this.limit) return "slot";
    const { counted } = this;
    if (counted.length < this.limit) return "slot";
    const idle = idlest(dispensableOf(counted));
    const isEvictable = idle !== undefined && !(idle.hasReceived && this.isNew(idle));
    const dispensable = isEvictable ? idle : counted.find((one) => one.hasPeerEnded);
    if (dispensable !== undefined) {
      this.evicted += 1;
      if (this.isNew(dispensable) || dispensable.isSecuring) this.evictedEarly += 1;
      dispensable.close("connectionsLimit was reached, and this connection is idle or half-closed");
      return "slot";
    }
    const guests = [...this.guests].filter((guest) => !guest.isKept);
    return guests.length < this.guestsLimit ? "guest" : null;
  }

  /** Lowers the limits, or raises them again. Clearly above `limit`, the connections that were active least recently close. */
  setLimits(limit: number, guestsLimit: number): void {
    this.guestsLimit = Math.min(guestsLimit, this.limits.guestsLimit);
    this.limit = Math.min(limit, this.limits.connectionsLimit);
    const slack = Math.ceil(SLACK_SHARE * this.limit);
    if (this.limit === this.limits.connectionsLimit || this.size - this.guests.size <= this.limit + slack)
      return;
    const { counted } = this;
    if (counted.length <= this.limit + slack) return;
    const quietest = dispensableOf(counted).sort((a, b) => a.activeMs - b.activeMs);
    for (const connection of quietest.slice(0, counted.length - this.limit + slack)) this.drop(connection);
  }

  /** Closes the connections with the most calls that wait to start, until `bytes` of such calls are freed. */
  freeWaitingCalls(bytes: number): void {
    let leftBytes = bytes;
    const clients = [...this].filter((one) => !one.isKept && one.waitingBytes > 0);
    for (const connection of clients.sort((a, b) => b.waitingBytes - a.waitingBytes)) {
      if (leftBytes <= 0) return;
      leftBytes -= connection.waitingBytes;
      this.drop(connection);
    }
  }

  add(connection: ServerConnection, slot: "slot" | "guest"): void {
    this.connections.set(connection, performance.now());
    if (slot === "guest") this.guests.add(connection);
  }

  delete(connection: ServerConnection): void {
    this.connections.delete(connection);
    this.guests.delete(connection);
  }

  /** Gracefully closes the guest connections whose time is up, unless a handler has called `keepConnection`. */
  sweep(nowMs: number): void {
    for (const guest of this.guests) {
      if (nowMs - this.connections.get(guest)! < GUEST_MS) continue;
      this.guests.delete(guest);
      if (!guest.isKept) guest.finish();
    }
  }

  /** The connections that count towards the limit. */
  private get counted(): ServerConnection[] {
    return [...this].filter((one) => !one.isKept && !this.guests.has(one));
  }

  private drop(connection: ServerConnection): void {
    this.shed += 1;
    connection.close("the server is short of memory");
  }

  private isNew(connection: ServerConnection): boolean {
    return performance.now() - this.connections.get(connection)! < this.newConnectionMs;
  }
}

/** Leaves out the connections that carry urgent calls, unless they are so many that they could keep all others out. */
function dispensableOf(connections: ServerConnection[]): ServerConnection[] {
  const ordinary = connections.filter(({ budget }) => budget.turns?.carriesUrgentCalls !== true);
  return 2 * ordinary.length >= connections.length ? ordinary : connections;
}

function idlest(connections: readonly ServerConnection[]): ServerConnection | undefined {
  let found: ServerConnection | undefined;
  let sinceMs = Number.POSITIVE_INFINITY;
  const nowMs = performance.now();
  for (const connection of connections) {
    const idleSinceMs =
      connection.idleSinceMs ?? connection.stalledSinceMs(nowMs) ?? Number.POSITIVE_INFINITY;
    if (idleSinceMs >= sinceMs) continue;
    found = connection;
    sinceMs = idleSinceMs;
  }
  return found;
}
