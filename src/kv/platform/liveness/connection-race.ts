import type { ConnectionTraffic } from "../../../oncrpc/client/client-connection.ts";
import type { ClientState } from "../../../oncrpc/client/client-link.ts";
import { RpcError } from "../../../oncrpc/errors.ts";
import type { CallOptions, RpcCaller } from "../../../oncrpc/procedure.ts";
import { KV_NULL } from "../../gen/kv.ts";
import type { LinkEvents } from "../ports.ts";
import type { PeerPath } from "./peer-path.ts";
import { SLOW_CONNECT_MS } from "./policy.ts";

const NO_TIMEOUT: CallOptions = { timeoutMs: Number.POSITIVE_INFINITY };

/** An RPC client that connects on demand, and does not judge the server's silence. */
export interface RawLink extends RpcCaller {
  readonly state: ClientState;
  /** The current connection's byte counters, or undefined while there is no connection. */
  readonly traffic: ConnectionTraffic | undefined;
  readonly callsInFlight: number;
  /** Fails the calls in flight as if the connection were lost, but keeps the connection. */
  failCalls(cause: Error): void;
  close(): void;
}

export interface RawLinkEvents extends LinkEvents {
  /** One round trip of connecting has finished. Step 0 is the TCP handshake. */
  onConnectStep(step: number, elapsedMs: number): void;
  /** Returns whether a handshake continues after its timeout has failed the calls that waited for it. */
  keepsHandshake?(): boolean;
}

export interface LivenessClock {
  nowMs(): number;
  /** Calls `check` periodically, without keeping the process alive. Returns a function that stops it. */
  every(periodMs: number, check: () => void): () => void;
}

/** The events of the connection that takes the calls. Spares report nothing. */
export interface RaceEvents extends LinkEvents {
  onConnectStep(): void;
}

interface Entrant {
  readonly raw: RawLink;
  /** The latest round trip of connecting that has finished, counted from 0. */
  step: number | undefined;
  /** When it is closed, if it is still a spare then. */
  endMs: number;
}

/**
 * The connections of one link: the one that takes the calls, and the spares that are open beside it while it is silent.
 *
 * Silence does not tell why. The server may be slow, and would only get slower if each handshake were abandoned. Or the
 * next connection may reach another server behind the same name or proxy. The race does not guess, and ends up with
 * the connection that responds. `WatchedLink` decides when a silence has lasted long enough for each step.
 */
export class ConnectionRace {
  /** The link that takes the calls. */
  current: RawLink;
  private readonly open: (events: RawLinkEvents) => RawLink;
  private readonly path: PeerPath;
  private readonly clock: LivenessClock;
  private readonly events: RaceEvents;
  private own: Entrant;
  /** The spare that was opened during the current silence. */
  private fresh: Entrant | undefined;
  /** The oldest new connection that the calls have given up on. */
  private slow: Entrant | undefined;

  constructor(open: ConnectionRace["open"], path: PeerPath, clock: LivenessClock, events: RaceEvents) {
    this.open = open;
    this.path = path;
    this.clock = clock;
    this.events = events;
    this.own = this.enter();
    this.current = this.own.raw;
  }

  get hasFreshSpare(): boolean {
    return this.fresh !== undefined;
  }

  get hasSlowSpare(): boolean {
    return this.slow !== undefined;
  }

  get hasSpareResponded(): boolean {
    return this.responder !== undefined;
  }

  /** Whether the current connection has been accepted, and waits for the first response of its TLS handshake. */
  get awaitsHandshake(): boolean {
    return this.own.step === 0 && this.current.state === "connecting";
  }

  /** Pings the server on a spare, which it opens if necessary. Does nothing while such a ping is in flight. */
  pingSpare(): void {
    this.fresh ??= this.enter();
    const { fresh } = this;
    if (fresh.raw.callsInFlight > 0) return;
    const noteLife = (): void => {
      if (fresh === this.fresh) this.path.signsOfLife += 1;
    };
    fresh.raw.call(KV_NULL, undefined, NO_TIMEOUT).then(noteLife, (error: unknown) => {
      // A server that refuses may just be at its connection limit.
      if (!(error instanceof RpcError && error.code === "CONNECT_TIMEOUT")) noteLife();
    });
  }

  /** Fails the calls on the current connection, which is silent. Their retries use a spare that has responded, if any. */
  leave(cause: Error): void {
    const { current, responder } = this;
    if (responder !== undefined) {
      this.moveTo(responder, cause);
    } else if (this.keepOldest()) {
      current.failCalls(cause);
      this.events.onDisconnect();
    } else {
      current.traffic?.abandon(cause);
    }
  }

  closeSpares(): void {
    this.closeSparesIf(() => true);
  }

  closeExpiredSpares(): void {
    this.closeSparesIf((spare) => {
      return this.clock.nowMs() >= spare.endMs || (spare === this.slow && spare.raw.state === "idle");
    });
  }

  close(): void {
    this.closeSpares();
    this.current.close();
  }

  private get responder(): Entrant | undefined {
    if (this.slow !== undefined && hasResponded(this.slow.raw)) return this.slow;
    return this.fresh !== undefined && hasResponded(this.fresh.raw) ? this.fresh : undefined;
  }

  private enter(): Entrant {
    const { events } = this;
    const raw = this.open({
      reusesOutput: events.reusesOutput,
      keepsHandshake: () => entrant !== this.own || this.keepOldest(),
      onConnectStep: (step, elapsedMs) => this.onConnectStep(entrant, step, elapsedMs),
      onConnect: () => {
        if (entrant === this.own) events.onConnect();
      },
      onDisconnect: () => {
        entrant.step = undefined;
        if (entrant === this.own) events.onDisconnect();
      },
    });
    const entrant: Entrant = { raw, step: undefined, endMs: this.clock.nowMs() + SLOW_CONNECT_MS };
    return entrant;
  }

  /** Among connections that are still connecting, the one that is ahead wins at once. */
  private onConnectStep(entrant: Entrant, step: number, elapsedMs: number): void {
    entrant.step = step;
    this.path.addRoundTrip(elapsedMs);
    // The TCP handshake (step 0) is no sign of life, because the kernel completes it even if the server hangs.
    if (step > 0) this.path.signsOfLife += 1;
    const isBehind = (other: Entrant): boolean => other.raw.traffic === undefined && (other.step ?? 0) < step;
    if (entrant !== this.own && isBehind(this.own))
      this.moveTo(entrant, new Error("another connection has responded first"));
    if (entrant !== this.own) return;
    this.closeSparesIf(isBehind);
    this.events.onConnectStep();
  }

  /**
   * Ends a try in which no connection has responded. Only the oldest new connection stays open, as the slow spare.
   * Returns whether that is the current one, which a new link then replaces.
   */
  private keepOldest(): boolean {
    const isKept = this.slow === undefined && !hasResponded(this.current);
    if (isKept) {
      this.slow = this.own;
      this.slow.endMs = this.clock.nowMs() + SLOW_CONNECT_MS;
      this.setOwn(this.enter());
    }
    this.closeSparesIf((spare) => spare === this.fresh);
    return isKept;
  }

  private moveTo(winner: Entrant, cause: Error): void {
    const { current: loser } = this;
    if (winner === this.slow) this.slow = undefined;
    else this.fresh = undefined;
    this.closeSpares();
    loser.traffic?.abandon(cause);
    loser.failCalls(cause);
    loser.close();
    this.setOwn(winner);
    if (winner.raw.traffic !== undefined) this.events.onConnect();
  }

  private setOwn(entrant: Entrant): void {
    this.own = entrant;
    this.current = entrant.raw;
  }

  private closeSparesIf(isOver: (spare: Entrant) => boolean): void {
    if (this.fresh !== undefined && isOver(this.fresh)) {
      this.fresh.raw.close();
      this.fresh = undefined;
    }
    if (this.slow !== undefined && isOver(this.slow)) {
      this.slow.raw.close();
      this.slow = undefined;
    }
  }
}

export function hasResponded({ traffic }: RawLink): boolean {
  return traffic !== undefined && traffic.receivedBytes > 0;
}
