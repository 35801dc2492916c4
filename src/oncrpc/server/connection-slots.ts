import { GUEST_MS } from "../policy.ts";
import type { ServerConnection } from "./server-connection.ts";
import type { ServerLimits } from "./server-limits.ts";

/** The connections of a server, whose number is limited. */
export class ConnectionSlots implements Iterable<ServerConnection> {
  /** Connections that were closed to make room for others. */
  evicted = 0;
  /** The evicted connections that were new or in their TLS handshake, and so had no chance to finish a call. */
  evictedEarly = 0;
  private readonly limits: ServerLimits;
  private readonly newConnectionMs: number;
  /** All connections, with their arrival times. */
  private readonly connections = new Map<ServerConnection, number>();
  /** The connections that were admitted temporarily above `connectionsLimit`. */
  private readonly guests = new Set<ServerConnection>();

  /** @param newConnectionMs  see `RpcServerOptions.newConnectionMs` */
  constructor(limits: ServerLimits, newConnectionMs: number) {
    this.limits = limits;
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
    const { connectionsLimit, guestsLimit } = this.limits;
    if (this.connections.size < connectionsLimit) return "slot";
    const counted = [...this].filter((one) => !one.isKept && !this.guests.has(one));
    if (counted.length < connectionsLimit) return "slot";
    const idle = idlest(counted);
    const isEvictable = idle !== undefined && !(idle.hasReceived && this.isNew(idle));
    const dispensable = isEvictable ? idle : counted.find((one) => one.hasPeerEnded);
    if (dispensable !== undefined) {
      this.evicted += 1;
      if (this.isNew(dispensable) || dispensable.isSecuring) this.evictedEarly += 1;
      dispensable.close("connectionsLimit was reached, and this connection is idle or half-closed");
      return "slot";
    }
    const guests = [...this.guests].filter((guest) => !guest.isKept);
    return guests.length < guestsLimit ? "guest" : null;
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

  private isNew(connection: ServerConnection): boolean {
    return performance.now() - this.connections.get(connection)! < this.newConnectionMs;
  }
}

function idlest(connections: readonly ServerConnection[]): ServerConnection | undefined {
  let found: ServerConnection | undefined;
  let sinceMs = Number.POSITIVE_INFINITY;
  for (const connection of connections) {
    const idleSinceMs = connection.idleSinceMs ?? Number.POSITIVE_INFINITY;
    if (idleSinceMs >= sinceMs) continue;
    found = connection;
    sinceMs = idleSinceMs;
  }
  return found;
}
