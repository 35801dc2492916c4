import type { EventEmitter } from "node:events";
import { type SourcedLimit, withinMemory } from "../../protocol/limit-sources.ts";
import type { ResourceUse } from "../../protocol/resources.ts";
import { SharedSlots } from "../fairness/shared-slots.ts";
import { clientHost } from "../monitor/client-name.ts";
import { ACTIVE_CONNECTIONS_SHARE, RESERVED_SHARE } from "../policy.ts";
import { peerOf, type Socket } from "./connection.ts";
import { Problem } from "./problem.ts";
import { closingResponse } from "./reply.ts";

export const TOO_MANY_CONNECTIONS =
  "this server has too many HTTP connections; retry later, or try another server";

const REFUSAL = closingResponse(new Problem("BUSY", TOO_MANY_CONNECTIONS));
/** The share of a lowered limit by which the connections may exceed it before some are closed. */
const SLACK_SHARE = 1 / 32;
/** The number of the newest idle connections that a lowered limit spares, because they may belong to probes. */
const SPARED_CONNECTIONS = 4;

/**
 * Enforces the connection limit by closing the least recently used idle connection. If new connections were refused
 * instead, idle clients could make a liveness probe fail and get the server restarted.
 */
export class NewestConnections {
  /** The open connections and their callers. Until its first request, a connection is known only by its address. */
  private readonly open = new Map<Socket, string>();
  private readonly byPeer = new Map<string, Socket>();
  /** The connections that may be evicted, least recently used first. */
  private readonly idle = new Set<Socket>();
  /** The number of active `keep` calls, for each connection that has ever had one. */
  private readonly keeps = new WeakMap<Socket, number>();
  /** The connection limit while memory is plentiful. */
  private readonly ceiling: SourcedLimit;
  private limit: number;
  private readonly sendsRefusal: boolean;
  private readonly slots: SharedSlots;
  /** For each connection that `keep` protects, the function that frees its slot. The oldest request comes first. */
  private readonly freeSlot = new Map<Socket, () => void>();

  /** @param sendsRefusal  a connection that is closed before its first request gets a 503; not possible with TLS */
  constructor(server: EventEmitter, ceiling: SourcedLimit, sendsRefusal: boolean) {
    const { limit } = ceiling;
    this.ceiling = ceiling;
    this.limit = limit;
    this.sendsRefusal = sendsRefusal;
    this.slots = new SharedSlots(limit * ACTIVE_CONNECTIONS_SHARE, limit * RESERVED_SHARE);
    server.on("connection", (socket: Socket) => {
      const peer = peerOf(socket);
      this.byPeer.set(peer, socket);
      this.open.set(socket, clientHost({ peer }));
      this.idle.add(socket);
      socket.once("close", () => {
        this.forget(socket);
        if (this.byPeer.get(peer) === socket) this.byPeer.delete(peer);
      });
      if (this.open.size > this.limit) this.evictOldest();
    });
  }

  get size(): number {
    return this.open.size;
  }

  /** The open connections. Only those with a request in progress cause refusals. */
  get use(): ResourceUse {
    return {
      used: this.open.size,
      ...withinMemory(this.ceiling, this.limit),
      refusals: this.slots.use.refusals ?? 0,
      holders: () => Array.from(this.open.values(), (caller) => [caller, 1]),
    };
  }

  /** Lowers the limit, or raises it again. If it is clearly exceeded, the least recently used idle connections close. */
  setLimit(limit: number): void {
    this.limit = Math.min(limit, this.ceiling.limit);
    this.slots.resize(this.limit * ACTIVE_CONNECTIONS_SHARE, this.limit * RESERVED_SHARE);
    if (this.open.size <= this.limit * (1 + SLACK_SHARE)) return;
    while (this.open.size > this.limit && this.idle.size > SPARED_CONNECTIONS) this.evictOldest();
  }

  /** Closes the connections whose requests have been in progress for longest, until `keptCount` of them remain. */
  closeKept(keptCount: number): void {
    for (const socket of this.freeSlot.keys()) {
      if (this.freeSlot.size <= keptCount) return;
      this.forget(socket.destroy());
    }
  }

  /** Records the caller of a connection, at its first request. */
  identify(peer: string, caller: string): void {
    const socket = this.byPeer.get(peer);
    if (socket !== undefined && this.open.has(socket)) this.open.set(socket, caller);
  }

  used(peer: string): void {
    const socket = this.byPeer.get(peer);
    if (socket !== undefined && this.idle.delete(socket)) this.idle.add(socket);
  }

  /**
   * Protects a connection from being closed while it has a request in progress.
   * @returns a function that ends the protection, or undefined if the request must be rejected
   */
  keep(peer: string, caller: string): (() => void) | undefined {
    const socket = this.byPeer.get(peer);
    if (socket === undefined || !this.open.has(socket)) return undefined;
    if (this.idle.has(socket)) {
      const free = this.slots.take(caller);
      if (free === undefined) return undefined;
      this.freeSlot.set(socket, free);
      this.idle.delete(socket);
    }
    this.keeps.set(socket, (this.keeps.get(socket) ?? 0) + 1);
    return () => {
      const remaining = this.keeps.get(socket)! - 1;
      this.keeps.set(socket, remaining);
      if (remaining > 0) return;
      this.unkeep(socket);
      if (this.open.has(socket)) this.idle.add(socket);
    };
  }

  private evictOldest(): void {
    const oldest: Socket = this.idle.values().next().value!;
    if (this.sendsRefusal && oldest.bytesWritten === 0 && !this.keeps.has(oldest)) oldest.write(REFUSAL);
    this.forget(oldest.destroy());
  }

  private unkeep(socket: Socket): void {
    this.freeSlot.get(socket)?.();
    this.freeSlot.delete(socket);
  }

  private forget(socket: Socket): void {
    this.unkeep(socket);
    this.open.delete(socket);
    this.idle.delete(socket);
  }
}
