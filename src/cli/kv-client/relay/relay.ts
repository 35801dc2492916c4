/**
 * This folder implements `kv_client relay`, a local proxy that forwards plain connections to a healthy server over TLS.
 * Start reading at `Relay.accept`.
 */
import { setMaxListeners } from "node:events";
import { type HostPort, parseAddress } from "../../../oncrpc/address.ts";
import type { ByteStream, ClientTransport } from "../../../oncrpc/stream/byte-stream.ts";
import type { Reached } from "./reach-any.ts";
import { reachAny } from "./reach-any.ts";
import { RelayedSide } from "./relayed-side.ts";
import type { HealthListener } from "./server-health.ts";

export interface RelayEvents {
  /** Called with a one-line message when a client's connection is closed because no server could be reached. */
  onFailed(problem: string): void;
}

/** Forwards connections from programs without TLS to the first reachable server that is not marked as unhealthy. */
export class Relay implements HealthListener {
  private readonly transports: readonly ClientTransport[];
  private readonly events: RelayEvents;
  private readonly sides = new Set<RelayedSide>();
  private readonly closing = new AbortController();
  /** The index of the server that was reached last. It is tried first. */
  private preferred = 0;
  private avoided: ReadonlySet<number> = new Set();
  /** Maps each connection to a server to that server's index in `transports`. */
  private readonly servers = new WeakMap<RelayedSide, number>();

  constructor(
    servers: readonly string[],
    transport: (server: HostPort) => ClientTransport,
    events: RelayEvents,
  ) {
    this.transports = servers.map((server) => transport(parseAddress(server)));
    this.events = events;
    // Lift the limit on listeners, because each connection attempt in progress adds one to the signal.
    setMaxListeners(0, this.closing.signal);
  }

  /** Accepts a local program's connection, and joins it to a new connection to a server. */
  readonly accept = (stream: ByteStream): void => {
    const near = this.sideOf(stream);
    void this.reach().then((found) => {
      if (found === undefined) {
        near.close();
        return;
      }
      const far = this.sideOf(found.stream);
      this.servers.set(far, found.at);
      near.forwardTo(far);
      far.forwardTo(near);
    });
  };

  /** Ends the connections to these servers, so that the programs connect again, and reach another one. */
  avoid(servers: ReadonlySet<number>): void {
    this.avoided = servers;
    for (const server of servers) this.disconnect(server);
  }

  disconnect(server: number): void {
    for (const side of this.sides) if (this.servers.get(side) === server) side.close();
  }

  close(): void {
    this.closing.abort();
    for (const side of this.sides) side.close();
  }

  private sideOf(stream: ByteStream): RelayedSide {
    const side: RelayedSide = new RelayedSide(stream, () => this.sides.delete(side));
    this.sides.add(side);
    return side;
  }

  private async reach(): Promise<Reached | undefined> {
    const { transports, closing, preferred } = this;
    const order = transports.map((_, offset) => (preferred + offset) % transports.length);
    const isAvoided = (at: number): boolean => this.avoided.has(at);
    try {
      const reached = await reachAny(transports, order, isAvoided, closing.signal);
      this.preferred = reached.at;
      return reached;
    } catch (error) {
      if (!closing.signal.aborted) this.events.onFailed((error as Error).message);
      return undefined;
    }
  }
}
