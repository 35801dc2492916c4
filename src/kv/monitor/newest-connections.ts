import type { EventEmitter } from "node:events";
import type { IncomingMessage } from "node:http";
import { formatAddress } from "../../oncrpc/address.ts";

export type Socket = IncomingMessage["socket"];

/** The same for a TLS socket and the one under it. */
export function peerOf({ remoteAddress = "unknown", remotePort = 0 }: Socket): string {
  return formatAddress(remoteAddress, remotePort);
}

/**
 * The connection that was used longest ago makes room. If new ones were refused, idle ones could fail a probe and get
 * the server restarted.
 */
export class NewestConnections {
  private readonly open = new Set<Socket>();
  private readonly byPeer = new Map<string, Socket>();
  /** Those that may be closed, the oldest first. */
  private readonly idle = new Set<Socket>();

  constructor(server: EventEmitter, limit: number) {
    server.on("connection", (socket: Socket) => {
      const peer = peerOf(socket);
      this.byPeer.set(peer, socket);
      this.open.add(socket);
      this.idle.add(socket);
      socket.once("close", () => {
        this.forget(socket);
        if (this.byPeer.get(peer) === socket) this.byPeer.delete(peer);
      });
      if (this.open.size <= limit) return;
      const [oldest] = this.idle;
      this.forget(oldest!.destroy());
    });
  }

  used(peer: string): void {
    const socket = this.byPeer.get(peer);
    if (socket !== undefined && this.idle.delete(socket)) this.idle.add(socket);
  }

  /** @returns what lets it be closed again */
  keep(peer: string): () => void {
    const socket = this.byPeer.get(peer)!;
    this.idle.delete(socket);
    return () => {
      if (this.open.has(socket)) this.idle.add(socket);
    };
  }

  private forget(socket: Socket): void {
    this.open.delete(socket);
    this.idle.delete(socket);
  }
}
