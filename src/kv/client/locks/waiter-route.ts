import type { KvLockOk } from "../../gen/kv.ts";
import type { Delivery } from "../calls/delivery.ts";
import type { Endpoint } from "../calls/endpoint.ts";

/**
 * Chooses the server for each poll of a waiter whose lock has a limit above 1 (rule 6.18). The client's other calls keep
 * their server, because the next one may be down.
 */
export class WaiterRoute {
  private server: Endpoint | undefined;

  /** Sets the server that a poll tries first. */
  direct(poll: Delivery): void {
    if (this.server !== undefined && poll.servers.endpoints.includes(this.server))
      poll.endpoint = this.server;
  }

  /** Stays with the server that has responded, unless it is an older gateway. Only those name a predecessor. */
  noteResponse({ servers, endpoint }: Delivery, { behind }: KvLockOk): void {
    this.server = behind.length === 0 ? endpoint : servers.after(endpoint);
  }
}
