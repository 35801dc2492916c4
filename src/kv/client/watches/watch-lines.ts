import type { KvWatchOk } from "../../gen/kv.ts";
import { CallQueue } from "../calls/call-queue.ts";
import { reportWait } from "../calls/call-report.ts";
import type { ServerList } from "../calls/server-list.ts";
import { SharedCalls } from "../calls/shared-calls.ts";
import { CANCELLED_POLLS_MAX, WATCHES_MAX } from "../policy.ts";

export interface KvWatched {
  readonly cluster: number;
  /** The revision that the responding server had reached. */
  readonly revision: number;
  readonly ok: KvWatchOk;
}

/** A line is a set of connections, one per server, that up to `WATCHES_MAX` watches share. */
export interface WatchLine {
  readonly servers: ServerList;
  readonly calls: SharedCalls<KvWatched>;
  watches: number;
  /** When the server will have answered each cancelled call, in ascending order. */
  readonly cancelledUntilMs: number[];
}

/** Records that a call was cancelled, and that the server may keep it for another `waitMs`. */
export function noteCancelled({ servers, cancelledUntilMs }: WatchLine, waitMs: number): void {
  cancelledUntilMs.push(servers.world.nowMs() + waitMs);
  if (cancelledUntilMs.length > CANCELLED_POLLS_MAX) cancelledUntilMs.shift();
}

function hasRoom({ servers, watches, cancelledUntilMs }: WatchLine): boolean {
  if (watches === 0) return true;
  if (watches >= WATCHES_MAX) return false;
  return cancelledUntilMs.length < CANCELLED_POLLS_MAX || cancelledUntilMs[0]! <= servers.world.nowMs();
}

/**
 * Dedicated connections for watches, whose long waits must not delay other calls.
 * The connections close with the last watch, so servers learn at once that nobody is waiting.
 */
export class WatchLines {
  private readonly servers: ServerList;
  private readonly leading: (() => ServerList) | undefined;
  private readonly lines = new Set<WatchLine>();
  private readonly catchUps: CallQueue;
  private lastUsed: ServerList | undefined;
  private isClosed = false;

  /**
   * @param leading  returns the server list whose current server idle connections should try first. By default, they
   *   try the server that the last watch used
   */
  constructor(servers: ServerList, leading?: () => ServerList) {
    this.servers = servers;
    this.leading = leading;
    this.catchUps = new CallQueue(servers.world);
  }

  /**
   * Runs a poll that asks for an immediate response, as a watch does at its start and after a failure. These polls take
   * turns, because a server rejects thousands of them as busy, and their retries would keep it busy.
   * @param timeoutMs  limits the wait only while the client has never reached a server, so that the poll can fail
   */
  async catchUp(
    timeoutMs: number,
    signal: AbortSignal | undefined,
    poll: () => Promise<KvWatched>,
  ): Promise<KvWatched> {
    const { catchUps } = this;
    const { shared, world } = this.servers;
    const lastProgressMs = (): number => (shared.hasReachedServer ? world.nowMs() : Number.NEGATIVE_INFINITY);
    const wait = (): Promise<boolean> => catchUps.wait(0, timeoutMs, signal, lastProgressMs);
    const isAdmitted = catchUps.tryAdmit(0) || (await reportWait(world, wait, true));
    try {
      return await poll();
    } finally {
      if (isAdmitted) catchUps.release(0);
    }
  }

  take(): WatchLine {
    const line = [...this.lines].find(hasRoom) ?? this.open();
    // Choose the server list whose preferred server this connection should try first. By default, additional
    // connections keep their random server, which spreads the load.
    const leading = this.leading?.() ?? (this.lines.size === 1 ? this.lastUsed : undefined);
    if (line.watches === 0 && leading !== undefined) line.servers.preferSameAs(leading);
    line.watches += 1;
    return line;
  }

  giveBack(line: WatchLine): void {
    line.watches -= 1;
    if (line.watches > 0) return;
    this.lastUsed = line.servers;
    // Keep a connection that is still being established. Otherwise, callers whose deadline is shorter than the
    // handshakes would never get one.
    if (this.lines.size === 1 && this.isConnecting(line.servers)) return;
    this.lines.delete(line);
    line.servers.close();
  }

  close(): void {
    this.isClosed = true;
    for (const { servers } of this.lines) servers.close();
  }

  /**
   * Whether the connection to the preferred server is still being established. Without `leading`, this lasts until the
   * server has responded to a call, so that a hung server is detected.
   */
  private isConnecting({ policy, preferred, cluster }: ServerList): boolean {
    if (policy.isInProcess === true) return false;
    if (this.leading !== undefined) return !preferred.rpc.connected;
    return cluster === 0 || preferred.cluster !== cluster;
  }

  private open(): WatchLine {
    const line = {
      servers: this.servers.separateConnections(),
      calls: new SharedCalls<KvWatched>(),
      watches: 0,
      cancelledUntilMs: [],
    };
    if (this.isClosed) line.servers.close();
    this.lines.add(line);
    return line;
  }
}
