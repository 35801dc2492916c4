import type { PeerPath } from "./peer-path.ts";
import { SLOW_CONNECT_MS } from "./policy.ts";

/**
 * Decides whether a link keeps a new connection on which the server has not responded in the usual time.
 *
 * The first such connection is replaced, because the next may reach another server behind the same name or proxy. If that
 * is silent too, the server may just be slow, and further handshakes would slow it more. Calls then move on as usual,
 * but the connection stays.
 */
export class ConnectPatience {
  private readonly path: PeerPath;
  private readonly clock: { nowMs(): number };
  /** Until when the current connection is kept, or undefined if it has not been silent for too long. */
  private untilMs: number | undefined;

  constructor(path: PeerPath, clock: { nowMs(): number }) {
    this.path = path;
    this.clock = clock;
  }

  /** Whether a connection that has not responded yet would be kept. */
  get isPatient(): boolean {
    return (
      this.untilMs !== undefined || this.path.silentConnections >= (this.path.hasSeveralServers() ? 2 : 1)
    );
  }

  /** Call this whenever a new connection has been silent for the usual time. Returns whether to keep it. */
  keepsConnection(): boolean {
    if (!this.isPatient) {
      this.path.silentConnections += 1;
      return false;
    }
    this.untilMs ??= this.clock.nowMs() + SLOW_CONNECT_MS;
    if (this.clock.nowMs() < this.untilMs) return true;
    this.reset();
    return false;
  }

  /** Call this when a connection has responded. */
  reset(): void {
    this.untilMs = undefined;
    this.path.silentConnections = 0;
  }
}
