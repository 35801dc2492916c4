import { setImmediate as nextTurn, setTimeout as sleep } from "node:timers/promises";
import type { DuplicateCache } from "./duplicate-cache.ts";

/** Node reads at most this many datagrams from a socket in one turn of the event loop. */
const READS_PER_TURN = 32;
/** A full receive buffer has been read after this many turns, even if further datagrams keep arriving. */
const BACKLOG_TURNS = 128;
/** A turn that takes longer has been blocked, so more datagrams may have arrived since its last read. */
const BLOCKED_TURN_MS = 10;

/**
 * Finds the copies that arrived before their call was answered. They wait in the socket while a handler blocks the
 * process, and Node does not report when a datagram arrived. A copy is therefore early until the socket has been read.
 */
export class EarlyCopies {
  /** The number of datagrams so far, which the listener counts. */
  reads = 0;
  private readonly cache: DuplicateCache;
  private isFollowing = false;

  constructor(cache: DuplicateCache) {
    this.cache = cache;
  }

  /** Reads the waiting datagrams before it calls `reply`, so that the port's next client is not taken for a copy. */
  async readBefore(reply: () => void): Promise<void> {
    await nextTurn();
    const isEmpty =
      (await this.emptiesSocket(BLOCKED_TURN_MS)) || (await this.emptiesSocket(BLOCKED_TURN_MS));
    reply();
    if (isEmpty) this.cache.firstRecent = this.cache.next;
  }

  /** Ends the time in which copies of the cache's recent calls count as early. One pass covers many calls. */
  async readAfterReplies(): Promise<void> {
    if (this.isFollowing) return;
    this.isFollowing = true;
    const { cache } = this;
    const { next } = cache;
    await sleep(BLOCKED_TURN_MS, undefined, { ref: false });
    for (let turn = 0; turn < BACKLOG_TURNS; turn++) if (await this.emptiesSocket()) break;
    cache.firstRecent = Math.max(cache.firstRecent, next);
    this.isFollowing = false;
    if (cache.firstRecent < cache.next) void this.readAfterReplies();
  }

  private async emptiesSocket(withinMs: number = Number.POSITIVE_INFINITY): Promise<boolean> {
    const { reads } = this;
    const beganMs = performance.now();
    await nextTurn();
    return this.reads - reads < READS_PER_TURN && performance.now() - beganMs < withinMs;
  }
}
