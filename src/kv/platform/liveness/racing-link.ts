import type { ConnectionTraffic } from "../../../oncrpc/client/client-connection.ts";
import type { ClientState } from "../../../oncrpc/client/client-link.ts";
import type { RpcCaller } from "../../../oncrpc/procedure.ts";
import type { LinkEvents } from "../ports.ts";
import { REPORTING_CHECK_MS, SLOW_CONNECT_MS } from "./policy.ts";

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

/**
 * Keeps one silent new connection open, while calls try fresh connections, and uses whichever responds first.
 *
 * Silence does not tell why. The server may be slow, and would only get slower if each handshake were abandoned. Or the
 * next connection may reach another server behind the same name or proxy.
 */
export class RacingLink {
  /** The link that takes the calls. */
  current: RawLink;
  private readonly open: (events: RawLinkEvents) => RawLink;
  private readonly clock: LivenessClock;
  private readonly events: RawLinkEvents;
  private slow: { readonly raw: RawLink; readonly stopChecks: () => void } | undefined;

  /** @param events  `onConnect` and `onDisconnect` concern only the current link */
  constructor(open: RacingLink["open"], clock: LivenessClock, events: RawLinkEvents) {
    this.open = open;
    this.clock = clock;
    this.events = events;
    this.current = this.openRaw();
  }

  get hasSlowConnection(): boolean {
    return this.slow !== undefined;
  }

  /** Ends the calls on the current connection, which is silent. It stays open only if it is new, and no other does. */
  leave(traffic: ConnectionTraffic, cause: Error): void {
    const { current } = this;
    if (traffic.receivedBytes > 0 || !this.setAside()) {
      traffic.abandon(cause);
      return;
    }
    current.failCalls(cause);
    this.events.onDisconnect();
  }

  close(): void {
    this.takeSlow()?.close();
    this.current.close();
  }

  private openRaw(): RawLink {
    const { events } = this;
    const raw: RawLink = this.open({
      reusesOutput: events.reusesOutput,
      keepsHandshake: () => raw !== this.current || this.setAside(),
      onConnectStep: (step, elapsedMs) => {
        if (step > 0 && raw === this.slow?.raw) this.returnToSlow();
        events.onConnectStep(step, elapsedMs);
      },
      onConnect: () => events.onConnect(),
      onDisconnect: () => {
        if (raw === this.current) events.onDisconnect();
      },
    });
    return raw;
  }

  /** Makes the current link the slow one. Returns false if there is one already. */
  private setAside(): boolean {
    if (this.slow !== undefined) return false;
    const raw = this.current;
    const untilMs = this.clock.nowMs() + SLOW_CONNECT_MS;
    const check = (): void => {
      const isOver = raw.state === "idle" || this.clock.nowMs() >= untilMs;
      if (hasResponded(raw)) this.returnToSlow();
      else if (isOver || hasResponded(this.current)) this.takeSlow()?.close();
    };
    this.slow = { raw, stopChecks: this.clock.every(REPORTING_CHECK_MS, check) };
    this.current = this.openRaw();
    return true;
  }

  private returnToSlow(): void {
    const fresh = this.current;
    if (hasResponded(fresh)) {
      this.takeSlow()?.close();
      return;
    }
    const cause = new Error("an earlier connection has responded first");
    fresh.traffic?.abandon(cause);
    fresh.failCalls(cause);
    fresh.close();
    this.current = this.takeSlow()!;
    if (this.current.traffic !== undefined) this.events.onConnect();
  }

  private takeSlow(): RawLink | undefined {
    const { slow } = this;
    this.slow = undefined;
    slow?.stopChecks();
    return slow?.raw;
  }
}

function hasResponded({ traffic }: RawLink): boolean {
  return traffic !== undefined && traffic.receivedBytes > 0;
}
