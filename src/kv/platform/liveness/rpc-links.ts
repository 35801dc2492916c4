import { RpcClient, type RpcClientOptions } from "../../../oncrpc/client/client.ts";
import type { ClientTransport } from "../../../oncrpc/stream/byte-stream.ts";
import { processClock } from "../process-clock.ts";
import type { LivenessClock, RawLinkEvents } from "./connection-race.ts";
import { PeerPath } from "./peer-path.ts";
import { CONNECT_STEP_TIMEOUT_MS } from "./policy.ts";
import { WatchedLink, type WatchedLinkEvents } from "./watched-link.ts";

/** Creates watched links over real transports. Links to the same server share what they learn about it. */
export class RpcLinks {
  private readonly options: RpcClientOptions;
  private readonly paths = new Map<string, PeerPath>();

  constructor(options: RpcClientOptions) {
    // Results are views. A server uses them briefly, and the client copies the keys and values that it returns.
    this.options = { connectTimeoutMs: CONNECT_STEP_TIMEOUT_MS, xdr: { views: true }, ...options };
  }

  link(
    address: string,
    transport: ClientTransport,
    events: WatchedLinkEvents,
    clock: LivenessClock = processClock,
  ): WatchedLink {
    const path = this.paths.get(address) ?? new PeerPath();
    this.paths.set(address, path);
    const open = (rawEvents: RawLinkEvents): RpcClient =>
      new RpcClient(transport, { ...this.options, ...rawEvents });
    return new WatchedLink(open, path, clock, events);
  }
}
