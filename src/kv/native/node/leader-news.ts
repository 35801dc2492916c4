import type { Role, ServerId, Term } from "../../../raft/index.ts";
import type { OnEvent } from "../../events/events.ts";
import type { Clock } from "../../platform/ports.ts";
import { LEADERLESS_MS } from "../policy.ts";

interface LeaderMeter {
  follows(leader: ServerId): void;
}

/** Emits an event when the leader changes, and when there has been no leader for several seconds. */
export class LeaderNews {
  private readonly clock: Clock;
  private readonly meters: LeaderMeter;
  private readonly onEvent: OnEvent;
  private cancel: (() => void) | null = null;

  constructor(clock: Clock, meters: LeaderMeter, onEvent: OnEvent) {
    this.clock = clock;
    this.meters = meters;
    this.onEvent = onEvent;
  }

  /** Handles a change of this server's role or leader. `leader` is 0 if no leader is known. */
  changed(role: Role, leader: ServerId, term: Term): void {
    this.meters.follows(leader);
    if (role !== "leader" && leader === 0) {
      this.cancel ??= this.clock.after(LEADERLESS_MS, () => this.onEvent({ kind: "leaderless" }));
      return;
    }
    this.stop();
    this.onEvent(role === "leader" ? { kind: "elected", term } : { kind: "following", leader, term });
  }

  stop(): void {
    this.cancel?.();
    this.cancel = null;
  }
}
