import { BY_COMMON_NAME, type Naming } from "../platform/certs/identity.ts";
import type { ResourceUse } from "../protocol/resources.ts";
import { SharedSlots } from "./fairness/shared-slots.ts";
import { type ClientIdentity, clientUser, userOrHost } from "./monitor/client-name.ts";
import { LONG_POLL_SHARE, RESERVED_SHARE } from "./policy.ts";

/**
 * Limits the connections that are used only for waiting. They are never idle, so they are never evicted, and
 * must not use up all connections. A reserve beyond the limit serves the users that have few such connections.
 */
export class WatcherSlots {
  private readonly slots: SharedSlots;
  private readonly naming: Naming;
  private readonly connections = new Map<string, { calls: number; readonly free: () => void }>();

  /** Returns the slots of a server with this connection limit. */
  static within(connections: number, naming?: Naming): WatcherSlots {
    const slots = new WatcherSlots(0, 0, naming);
    slots.fitInto(connections);
    return slots;
  }

  /** @param limit the maximum number of connections with waiting calls, apart from the reserve */
  constructor(limit: number, reserve: number = 0, naming: Naming = BY_COMMON_NAME) {
    this.naming = naming;
    this.slots = new SharedSlots(limit, reserve);
  }

  get use(): ResourceUse {
    return this.slots.use;
  }

  /** Adapts the slots to a connection limit. The reserve never takes the last connection. */
  fitInto(connections: number): void {
    const limit = Math.max(1, Math.floor(connections * LONG_POLL_SHARE));
    const spare = Math.max(0, connections - limit - 1);
    this.slots.resize(limit, Math.min(spare, Math.ceil(connections * RESERVED_SHARE)));
  }

  /** Registers a waiting call. Returns a function to call once when it ends, or undefined if the call must be refused. */
  enter(client: ClientIdentity): (() => void) | undefined {
    // The connections of a front end have no port number, so only their users distinguish them.
    const user = clientUser(client, this.naming);
    const key = user === "" ? client.peer : `${client.peer} ${user}`;
    let connection = this.connections.get(key);
    if (connection === undefined) {
      const free = this.slots.take(userOrHost(client, this.naming));
      if (free === undefined) return undefined;
      connection = { calls: 0, free };
      this.connections.set(key, connection);
    }
    connection.calls += 1;
    return () => {
      connection.calls -= 1;
      if (connection.calls > 0) return;
      this.connections.delete(key);
      connection.free();
    };
  }
}
