import { LATENESS_FACTOR, LATENESS_SHARE, SILENCE_ROUND_TRIPS, TICK_MS } from "../../policy.ts";
import { NetworkDistance } from "./network-distance.ts";

/** For how many election timeouts members may stay silent for longer after each kind of event. */
const MEMORY = { firstContact: 5, gap: 60, falseSuspicion: 600 } as const;

export interface HeartbeatTimes {
  readonly heartbeatMs: number;
  readonly electionTimeoutMs: number;
}

/**
 * Derives from the observed gaps and round trips how long a member may be silent before it is suspected.
 *
 * A shorter fixed timeout would cause elections on overloaded machines and slow links. The limit follows the longest
 * recent gap, because an average would hide rare pauses.
 */
export class SilenceLimit {
  private readonly heartbeatMs: number;
  private readonly electionTimeoutMs: number;
  private readonly shortestMs: number;
  /** The time until which each raised limit applies. Limits are whole ticks, which bounds the size of the map. */
  private readonly raisedUntilMs = new Map<number, number>();
  private baseMs = Number.POSITIVE_INFINITY;
  private readonly distance = new NetworkDistance();
  private roundTripMs = 0;
  private hasContact = false;

  constructor({ heartbeatMs, electionTimeoutMs }: HeartbeatTimes) {
    this.heartbeatMs = heartbeatMs;
    this.electionTimeoutMs = electionTimeoutMs;
    this.shortestMs = heartbeatMs + LATENESS_SHARE * electionTimeoutMs;
  }

  /** The ticks of silence after which a member is suspected, or infinity if only the election timeout applies. */
  get ticks(): number {
    const limitMs = this.baseMs + SILENCE_ROUND_TRIPS * this.roundTripMs;
    const isUseful = this.hasContact && limitMs < this.electionTimeoutMs;
    return isUseful ? Math.round(limitMs / TICK_MS) : Number.POSITIVE_INFINITY;
  }

  /** Records a member's first message. After the first of all, too few gaps are known to suspect anyone early. */
  noteContact(nowMs: number): void {
    if (this.hasContact) return;
    this.hasContact = true;
    this.raise(this.electionTimeoutMs, MEMORY.firstContact, nowMs);
  }

  /** Records the time between two messages of a member, which is less than the election timeout. */
  addGap(gapMs: number, nowMs: number): void {
    const limitMs = this.heartbeatMs + LATENESS_FACTOR * (gapMs - this.heartbeatMs);
    // Treat any gap that is long enough to cause a suspicion as a false suspicion. A leader that was deposed during its
    // own pause then raises its limit just as its followers do.
    this.raise(limitMs, this.canCauseSuspicion(gapMs) ? MEMORY.falseSuspicion : MEMORY.gap, nowMs);
  }

  /** Whether a server with the lowest limit would suspect a member after this gap. */
  canCauseSuspicion(gapMs: number): boolean {
    return gapMs >= this.shortestMs;
  }

  /** Forgets old gaps, and sets the round-trip time to the most distant voter. */
  update(roundTripMs: number, nowMs: number): void {
    this.roundTripMs = this.distance.update(roundTripMs, nowMs);
    this.baseMs = this.shortestMs;
    for (const [limitMs, untilMs] of this.raisedUntilMs) {
      if (untilMs <= nowMs) this.raisedUntilMs.delete(limitMs);
      else this.baseMs = Math.max(this.baseMs, limitMs);
    }
  }

  private raise(wantedMs: number, timeouts: number, nowMs: number): void {
    if (wantedMs <= this.shortestMs) return;
    const limitMs = Math.ceil(wantedMs / TICK_MS) * TICK_MS;
    const untilMs = nowMs + timeouts * this.electionTimeoutMs;
    this.raisedUntilMs.set(limitMs, Math.max(untilMs, this.raisedUntilMs.get(limitMs) ?? untilMs));
    this.baseMs = Math.max(this.baseMs, limitMs);
  }
}
