import { logFor } from "../../../base/debug-log.ts";
import type { OnEvent } from "../../events/events.ts";
import type { Monitor } from "../../front/monitor/monitor.ts";
import type { Clock } from "../../platform/ports.ts";
import { PEER_AWAY_MS } from "../policy.ts";

const debug = logFor("kv:server");

const PEER_CHECK_MS = 1_000;

interface Absence {
  readonly sinceMs: number;
  isReported: boolean;
}

/** Emits an event when another server becomes unreachable, and when it is reachable again. */
export class PeerNews {
  private readonly monitor: Pick<Monitor, "seats">;
  private readonly clock: Clock;
  private readonly onEvent: OnEvent;
  private readonly absences = new Map<number, Absence>();
  private cancel: () => void = () => {};

  constructor(monitor: Pick<Monitor, "seats">, clock: Clock, onEvent: OnEvent) {
    this.monitor = monitor;
    this.clock = clock;
    this.onEvent = onEvent;
    this.plan();
  }

  stop(): void {
    this.cancel();
  }

  private plan(): void {
    this.cancel = this.clock.after(PEER_CHECK_MS, () => {
      this.plan();
      this.poll().catch((error: unknown) => debug("%O", error));
    });
  }

  private async poll(): Promise<void> {
    const { self, seats } = await this.monitor.seats();
    const nowMs = this.clock.nowMs();
    for (const { server, address, reachable } of seats) {
      if (server === self) continue;
      const absence = this.absences.get(server);
      if (reachable) {
        this.absences.delete(server);
        if (absence?.isReported === true)
          this.onEvent({ kind: "peerBack", server, address, awayMs: nowMs - absence.sinceMs });
      } else if (absence === undefined) {
        this.absences.set(server, { sinceMs: nowMs, isReported: false });
      } else if (!absence.isReported && nowMs - absence.sinceMs >= PEER_AWAY_MS) {
        absence.isReported = true;
        this.onEvent({ kind: "peerLost", server, address });
      }
    }
  }
}
