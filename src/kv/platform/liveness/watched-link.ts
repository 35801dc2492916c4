/**
 * This folder detects hung servers and dead connections, and derives timeouts from the measured round-trip time.
 * Clients and servers both use it. Start reading at `WatchedLink`.
 *
 * Tested in `test/kv/native/cluster/distant-servers.test.ts`.
 */

import type { ConnectionTraffic } from "../../../oncrpc/client/client-connection.ts";
import type { CallOptions, Procedure } from "../../../oncrpc/procedure.ts";
import { KV_NULL } from "../../gen/kv.ts";
import type { Drain, Link, LinkEvents, PeerLink } from "../ports.ts";
import {
  ConnectionRace,
  hasResponded,
  type LivenessClock,
  type RawLink,
  type RawLinkEvents,
} from "./connection-race.ts";
import type { PeerPath } from "./peer-path.ts";
import {
  BACKLOG_CALLS,
  BACKLOG_MS,
  DEAD_CONNECTION_MS,
  FIRST_CALL_ROUND_TRIPS,
  LIVENESS_CHECK_MS,
  PING_AFTER_MS,
  REPORTING_CHECK_MS,
  SPARE_RESPONSE_MS,
} from "./policy.ts";
import { BULK_BYTES, transferMs } from "./timeouts.ts";

/**
 * The size of the largest request. It caps the upload time to allow for, because a server can respond once one request
 * has arrived.
 */
const LARGEST_CALL_BYTES = 2 << 20;
/** The lowest receive rate that counts as a download. Anything less is just responses to pings or other small calls. */
const DATA_MIN_BYTES_PER_MS = 4;

/** The time from a ping until the server's next sign of life. */
export interface Silence {
  /** Whether the connection is still open, and nothing has arrived from the server on any connection. */
  lasts(): boolean;
  /** Closes the connection because the server hangs. */
  abandon(): void;
}

export interface WatchedLinkEvents extends LinkEvents {
  /** Called when a silent connection has been pinged. */
  readonly onSilence?: ((silence: Silence) => void) | undefined;
}

/** The cause of a lost connection if the server did not respond on any connection. */
export class ServerHangsError extends Error {
  constructor() {
    super("the server hangs: it accepts connections but does not respond");
  }
}

/** The cause of a lost connection that stayed silent although the server was alive. */
export class DeadConnectionError extends Error {}

/**
 * A link that drops its connection when the server hangs or the connection is dead.
 *
 * A server is alive while bytes arrive from it. If a connection that expects a response is silent, the link sends a
 * NULL call on it (a ping), and then opens a spare connection beside it. If only the spare responds, it takes over. The
 * timeouts of calls play no part in this.
 *
 * The spare is kept, because behind a load balancer a third connection could reach the hung server again.
 */
export class WatchedLink implements PeerLink {
  private readonly path: PeerPath;
  private readonly clock: LivenessClock;
  private readonly onSilence: WatchedLinkEvents["onSilence"];
  private readonly checkMs: number;
  private readonly race: ConnectionRace;
  private latestTraffic: ConnectionTraffic | undefined;
  private earlierReceivedBytes = 0;
  /** The time of the latest check that found a download in progress. */
  private dataSeenMs = Number.NEGATIVE_INFINITY;
  private stopChecks: (() => void) | undefined;
  private hasPinged = false;
  /** Whether a call's round trip is being timed. Only one call is timed at a time, to keep the overhead low. */
  private isMeasuring = false;
  /** The server has read this many bytes of the current connection. */
  private confirmedBytes = 0;
  /** Where the oldest unanswered ping ends in the current connection. Only the bytes before it can delay it. */
  private pingEndBytes = 0;
  private connectionSilentMs = 0;
  private serverSilentMs = 0;
  /** The counters at the start of the silence. */
  private readonly seen = { receivedBytes: 0, signsOfLife: 0 };

  /** @param open  creates a client for the server */
  constructor(
    open: (events: RawLinkEvents) => RawLink,
    path: PeerPath,
    clock: LivenessClock,
    events: WatchedLinkEvents,
  ) {
    this.path = path;
    this.clock = clock;
    this.onSilence = events.onSilence;
    this.checkMs = events.onSilence === undefined ? LIVENESS_CHECK_MS : REPORTING_CHECK_MS;
    this.race = new ConnectionRace(open, path, clock, {
      onConnectStep: () => this.endSilence(),
      reusesOutput: events.reusesOutput,
      onConnect: () => {
        this.earlierReceivedBytes = this.receivedBytes;
        this.latestTraffic = this.raw.traffic;
        this.confirmedBytes = 0;
        this.pingEndBytes = 0;
        this.seen.receivedBytes = 0;
        this.endSilence();
        events.onConnect();
      },
      onDisconnect: () => events.onDisconnect(),
    });
  }

  get connected(): boolean {
    return this.raw.traffic !== undefined;
  }

  /** Whether a silent new connection is still open, because the server may just be slow. */
  get hasSlowConnection(): boolean {
    return this.race.hasSlowSpare;
  }

  get peer(): string | undefined {
    return this.latestTraffic?.peer;
  }

  get callsInFlight(): number {
    return this.raw.callsInFlight;
  }

  get roundTripMs(): number {
    return this.path.roundTripMs;
  }

  get receivedBytes(): number {
    return this.earlierReceivedBytes + (this.latestTraffic?.receivedBytes ?? 0);
  }

  get lastDataMs(): number {
    const newBytes = (this.raw.traffic?.receivedBytes ?? 0) - this.seen.receivedBytes;
    return newBytes >= DATA_MIN_BYTES_PER_MS * this.checkMs ? this.clock.nowMs() : this.dataSeenMs;
  }

  get unconfirmedBytes(): number {
    const { traffic } = this.raw;
    return traffic !== undefined && this.isWaiting ? traffic.writtenBytes - this.confirmedBytes : 0;
  }

  drainAbove(limitBytes: number): Drain | undefined {
    const output = this.raw.traffic?.output;
    if (output === undefined || output.unsentBytes <= limitBytes) return undefined;
    output.flush();
    return new Promise((resolve) => output.whenSent(resolve));
  }

  call<Args, Result>(procedure: Procedure<Args, Result>, args: Args, options?: CallOptions): Promise<Result> {
    const { traffic } = this.raw;
    if (traffic !== undefined && !this.isWaiting) this.confirmedBytes = traffic.writtenBytes;
    const response = this.raw.call(procedure, args, options);
    if (this.stopChecks === undefined) {
      this.endSilence();
      this.stopChecks = this.clock.every(this.checkMs, () => this.check());
    }
    const isPing = procedure.proc === KV_NULL.proc;
    if (traffic !== undefined && (isPing || !this.isMeasuring)) this.measure(response, traffic, isPing);
    return response;
  }

  close(): void {
    this.stopChecks?.();
    this.race.close();
  }

  private get isWaiting(): boolean {
    return this.raw.callsInFlight > 0 || this.raw.traffic?.owesReply === true;
  }

  private get raw(): RawLink {
    return this.race.current;
  }

  /**
   * Times a call. A response shows how long a round trip takes, and that the server has read everything up to the call.
   */
  private measure(response: Promise<unknown>, traffic: ConnectionTraffic, isPing: boolean): void {
    const { writtenBytes } = traffic;
    const isRoundTrip = isPing && this.unconfirmedBytes < BULK_BYTES;
    const sentMs = this.clock.nowMs();
    this.isMeasuring = true;
    if (isPing && this.pingEndBytes <= this.confirmedBytes) this.pingEndBytes = writtenBytes;
    response.then(() => {
      this.isMeasuring = false;
      if (this.raw.traffic === traffic) this.confirmedBytes = Math.max(this.confirmedBytes, writtenBytes);
      const elapsedMs = this.clock.nowMs() - sentMs;
      if (isRoundTrip) this.path.addRoundTrip(elapsedMs);
      else this.path.addUpperBound(elapsedMs);
    }, ignore);
  }

  private check(): void {
    const { race } = this;
    const { traffic } = this.raw;
    this.isMeasuring = false;
    race.closeExpiredSpares();
    if (traffic !== undefined && traffic.receivedBytes !== this.seen.receivedBytes) {
      this.dataSeenMs = this.lastDataMs;
      this.seen.receivedBytes = traffic.receivedBytes;
      this.path.signsOfLife += 1;
      this.endSilence();
      race.closeSpares();
    } else if (
      race.hasSpareResponded &&
      !hasResponded(this.raw) &&
      this.hasReached(this.connectionSilentMs, this.excusedMs())
    ) {
      this.leave(new Error("another connection has responded first"));
    } else if (!this.isWaiting) {
      this.endSilence();
      if (race.hasFreshSpare || race.hasSlowSpare) return;
      this.stopChecks?.();
      this.stopChecks = undefined;
    } else if (traffic !== undefined || race.awaitsHandshake) {
      this.connectionSilentMs += this.checkMs;
      this.serverSilentMs =
        this.path.signsOfLife === this.seen.signsOfLife ? this.serverSilentMs + this.checkMs : 0;
      this.seen.signsOfLife = this.path.signsOfLife;
      // A handshake cannot carry a ping, and has a timeout of its own.
      if (traffic === undefined) this.pingSpareIfDue();
      else this.judgeSilence(traffic);
    }
  }

  private judgeSilence(traffic: ConnectionTraffic): void {
    const { connectionSilentMs, serverSilentMs, roundTripMs, pingAfterMs } = this;
    const hangsAfterMs = 2 * pingAfterMs + SPARE_RESPONSE_MS + FIRST_CALL_ROUND_TRIPS * roundTripMs;
    const deadAfterMs = DEAD_CONNECTION_MS + 4 * roundTripMs + this.excusedMs();
    const wasHeardElsewhere = serverSilentMs < connectionSilentMs;
    if (this.hasReached(serverSilentMs, hangsAfterMs)) {
      this.leave(new ServerHangsError());
    } else if (wasHeardElsewhere && this.hasReached(connectionSilentMs, deadAfterMs)) {
      this.leave(new DeadConnectionError(`nothing arrived for ${connectionSilentMs} ms`));
    } else if (!this.hasPinged && this.hasReached(connectionSilentMs, pingAfterMs)) {
      this.hasPinged = true;
      this.call(KV_NULL, undefined).catch(ignore);
      this.onSilence?.(this.silenceOf(traffic));
    } else {
      this.pingSpareIfDue();
    }
  }

  private get pingAfterMs(): number {
    return PING_AFTER_MS + 2 * this.roundTripMs;
  }

  /**
   * A spare shows whether a silent server is alive. It is also needed if other connections to the address have
   * responses, because they may lead to another server.
   */
  private pingSpareIfDue(): void {
    const afterMs = 2 * this.pingAfterMs;
    const needsSuccessor =
      !this.race.hasFreshSpare && this.hasReached(this.connectionSilentMs, afterMs + this.excusedMs());
    if (needsSuccessor || this.hasReached(this.serverSilentMs, afterMs)) this.race.pingSpare();
  }

  /** Whether a silence has reached `limitMs`, rounded to the nearest multiple of the check interval. */
  private hasReached(silentMs: number, limitMs: number): boolean {
    return silentMs >= limitMs - this.checkMs / 2;
  }

  private silenceOf(traffic: ConnectionTraffic): Silence {
    const { receivedBytes } = traffic;
    const { signsOfLife } = this.path;
    return {
      lasts: () =>
        this.raw.traffic === traffic &&
        traffic.receivedBytes === receivedBytes &&
        this.path.signsOfLife === signsOfLife,
      abandon: () => this.leave(new ServerHangsError()),
    };
  }

  private leave(cause: Error): void {
    this.race.leave(cause);
    this.endSilence();
  }

  /**
   * How much of a silence the connection's own load explains. This includes the time for an upload, because nothing
   * arrives meanwhile, and the operating system does not report the upload's progress.
   */
  private excusedMs(): number {
    if (!this.connected) return 0;
    const backlogMs = this.callsInFlight >= BACKLOG_CALLS ? BACKLOG_MS : 0;
    const bytesToPing = this.pingEndBytes - this.confirmedBytes;
    const uploadBytes = bytesToPing > 0 ? bytesToPing : this.unconfirmedBytes;
    return backlogMs + transferMs(Math.min(uploadBytes, LARGEST_CALL_BYTES));
  }

  private endSilence(): void {
    this.connectionSilentMs = 0;
    this.serverSilentMs = 0;
    this.seen.signsOfLife = this.path.signsOfLife;
    this.hasPinged = false;
  }
}

/** Call this before a call of `bytes`. A ping ahead of a long upload shows quickly if the connection is already dead. */
export function pingBeforeUpload(link: Link, bytes: number): void {
  if (transferMs(bytes) > DEAD_CONNECTION_MS && link.connected) link.call(KV_NULL, undefined).catch(ignore);
}

function ignore(): void {}
