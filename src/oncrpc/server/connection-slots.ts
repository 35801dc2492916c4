import { GUEST_MS } from "../policy.ts";
import type { ServerConnection } from "./server-connection.ts";
import type { ServerLimits } from "./server-limits.ts";

/** The connections of a server, whose number is limited. */
export class ConnectionSlots implements Iterable<ServerConnection> {
  /** Connections that were closed to make room for others. */
  evicted = 0;
  private readonly limits: ServerLimits;
  private readonly connections = new Set<ServerConnection>();
  /** The connections that were admitted temporarily above `connectionsLimit`, with their arrival times. */
  private readonly guests = new Map<ServerConnection, number>();

  constructor(limits: ServerLimits) {
    this.limits = limits;
  }

  get size(): number {
    return this.connections.size;
  }

  [Symbol.iterator](): Iterator<ServerConnection> {
    return this.connections.values();
  }

  /**
   * Finds room for a new connection, and evicts another connection if necessary.
   * @returns `slot` for normal admission, `guest` for temporary admission, or null if the server is full
   */
  find(): "slot" | "guest" | null {
    const { connectionsLimit, guestsLimit } = this.limits;
    if (this.connections.size < connectionsLimit) return "slot";
    const counted = [...this.connections].filter((one) => !one.isKept && !this.guests.has(one));
    if (counted.length < connectionsLimit) return "slot";
    const dispensable = idlest(counted) ?? counted.find((one) => one.hasPeerEnded);
    if (dispensable !== undefined) {
      this.evicted += 1;
      dispensable.close("connectionsLimit was reached, and this connection is idle or half-closed");
      return "slot";
    }
    const guests = [...this.guests.keys()].filter((guest) => !guest.isKept);
    return guests.length < guestsLimit ? "guest" : null;
  }

  add(connection: ServerConnection, slot: "slot" | "guest"): void {
    this.connections.add(connection);
    if (slot === "guest") this.guests.set(connection, performance.now());
  }

  delete(connection: ServerConnection): void {
    this.connections.delete(connection);
    this.guests.delete(connection);
  }

  /** Gracefully closes the guest connections whose time is up, unless a handler has called `keepConnection`. */
  sweep(nowMs: number): void {
    for (const [guest, sinceMs] of this.guests) {
      if (nowMs - sinceMs < GUEST_MS) continue;
      this.guests.delete(guest);
      if (!guest.isKept) guest.finish();
    }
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
