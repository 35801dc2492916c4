import type { ThrottleReason } from "../../events/phrases.ts";
import type { Clock } from "../../platform/ports.ts";

const LOG_INTERVAL_MS = 60_000;
/** A client is logged after this many delays within an interval, because a short burst is normal. */
const DELAYS_BEFORE_LOGGING = 200;
/** The most throttled clients that are logged per interval. */
const LINES_PER_INTERVAL = 5;
const CLIENTS_MAX = 10_000;

/** Logs the clients that are throttled, each at most once a minute. */
export class ThrottleLog {
  private readonly clock: Pick<Clock, "nowMs">;
  private readonly log: (client: string, reason: ThrottleReason) => void;
  private readonly delays = new Map<string, number>();
  private readonly named = new Set<string>();
  private intervalEndMs = 0;

  constructor(clock: Pick<Clock, "nowMs">, log: (client: string, reason: ThrottleReason) => void) {
    this.clock = clock;
    this.log = log;
  }

  note(client: string, reason: ThrottleReason): void {
    const nowMs = this.clock.nowMs();
    if (nowMs >= this.intervalEndMs) {
      this.intervalEndMs = nowMs + LOG_INTERVAL_MS;
      this.delays.clear();
      this.named.clear();
    }
    if (this.named.has(client) || this.named.size >= LINES_PER_INTERVAL) return;
    if (this.delays.size >= CLIENTS_MAX) this.delays.clear();
    const delays = (this.delays.get(client) ?? 0) + 1;
    this.delays.set(client, delays);
    if (reason !== "refused" && delays < DELAYS_BEFORE_LOGGING) return;
    this.named.add(client);
    this.log(client, reason);
  }
}
