import { heapLimitBytes, memoryLimit } from "../../base/memory-limit.ts";
import { UPLOAD_BYTES } from "../../oncrpc/policy.ts";
import type { RpcServer } from "../../oncrpc/server/server.ts";
import type { MemoryAccount, MemoryShare } from "../platform/memory-account.ts";
import { type SourcedLimit, withinMemory } from "../protocol/limit-sources.ts";
import type { Fairness } from "./fairness/fairness.ts";
import {
  CONNECTION_BYTES,
  DELAYED_REFUSALS_SHARE,
  RESULTS_SHARE,
  SHORT_MEMORY_GUESTS,
  TLS_CONNECTION_BYTES,
  TLS_INPUT_BYTES,
} from "./policy.ts";
import type { WatcherSlots } from "./watcher-slots.ts";

export interface PortMemoryParts {
  readonly account: MemoryAccount;
  readonly rpc: RpcServer;
  readonly fairness: Fairness;
  readonly watcherSlots: WatcherSlots;
  /** The connection limit while memory is plentiful. */
  readonly connectionsLimit: SourcedLimit;
  readonly hasTls: boolean;
}

/** Charges the RPC port's memory to the server's account, and adapts the port's limits after each check. */
export class PortMemory {
  /** The number of connections that the server takes now. */
  connectionsLimit: SourcedLimit;
  private readonly parts: PortMemoryParts;
  private readonly connections: MemoryShare;
  private readonly polls: MemoryShare;
  private readonly uploads: MemoryShare;
  private readonly requests: MemoryShare;
  private readonly responses: MemoryShare;
  /** The connections that cost less or more than usual on a port with TLS, as of the last count. */
  private counts: ReturnType<Fairness["countConnections"]> = { plain: 0, tlsUploaders: 0 };

  constructor(parts: PortMemoryParts) {
    const { account, rpc, fairness } = parts;
    const { unfinished, inFlight, unread } = rpc.buffers;
    const { activePool, pollingPool, refusedPool } = fairness;
    this.parts = parts;
    this.connectionsLimit = parts.connectionsLimit;
    this.connections = account.open("connections", () => this.connectionsBytes);
    this.polls = account.open("polls", () => pollingPool.usedBytes + refusedPool.usedBytes);
    this.uploads = account.open("uploads", () => unfinished.usedBytes + this.readAheadBytes);
    this.requests = account.open("requests", () => activePool.usedBytes + inFlight.waitingBytes);
    this.responses = account.open("responses", () => unread.usedBytes + fairness.window.resultBytes);
    account.onCheck(() => this.adapt());
  }

  /** Counts the kinds of connections. That looks at every connection, so call it rarely. */
  recount(): void {
    if (this.parts.hasTls) this.counts = this.parts.fairness.countConnections();
  }

  private get connectionsBytes(): number {
    const { rpc, hasTls } = this.parts;
    const count = rpc.connectionCount;
    const secured = hasTls ? Math.max(0, count - this.counts.plain) : 0;
    const inputBytes = Math.min(secured, this.counts.tlsUploaders) * TLS_INPUT_BYTES;
    return secured * TLS_CONNECTION_BYTES + inputBytes + (count - secured) * CONNECTION_BYTES;
  }

  /** Node.js reads once more from a socket that was paused, and keeps that data. */
  private get readAheadBytes(): number {
    return this.parts.fairness.uploads.waitingCount * UPLOAD_BYTES;
  }

  private adapt(): void {
    const { account, rpc, fairness, watcherSlots, hasTls } = this.parts;
    const { uploads } = this;
    const roomBytes = this.connections.limitBytes - this.connectionsBytes;
    const room = Math.floor(roomBytes / (hasTls ? TLS_CONNECTION_BYTES : CONNECTION_BYTES));
    this.connectionsLimit = withinMemory(this.parts.connectionsLimit, rpc.connectionCount + room);
    watcherSlots.fitInto(this.connectionsLimit.limit);
    const pollBytes = this.polls.limitBytes / (1 + DELAYED_REFUSALS_SHARE);
    fairness.pollingPool.fitInto(pollBytes);
    fairness.refusedPool.fitInto(DELAYED_REFUSALS_SHARE * pollBytes);
    const requestBytes = this.requests.limitBytes;
    fairness.activePool.fitInto(requestBytes);
    const responseBytes = this.responses.limitBytes;
    rpc.limitMemory({
      connectionsLimit: this.connectionsLimit.limit,
      guestsLimit: account.isShort ? SHORT_MEMORY_GUESTS : Number.POSITIVE_INFINITY,
      unfinishedLimitBytes: Math.max(uploads.limitBytes - this.readAheadBytes, uploads.guaranteedBytes),
      allUnsentLimitBytes: responseBytes,
      unsentCeilingBytes: responseBytes + this.responses.guaranteedBytes,
      allWaitingLimitBytes: requestBytes,
    });
    fairness.window.resultLimitBytes = RESULTS_SHARE * rpc.buffers.unread.limitBytes;
  }
}

/** Returns the limit on unread responses while memory is plentiful. V8's heap limit follows the machine or container. */
export function unreadLimitBytes(): number {
  const leastBytes = Math.max(64 << 20, Math.min(128 << 20, memoryLimit.latest.bytes / 4));
  return Math.floor(Math.max(leastBytes, heapLimitBytes() / 8));
}
