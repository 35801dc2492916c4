import type { Role, ServerId, Term } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";
import { LEADERLESS_MS } from "../policy.ts";
import type { ServerEvent } from "./events.ts";

/** Emits an event when the leader changes, and when there has been no leader for several seconds. */
export class LeaderNews {
  private readonly clock: Clock;
  private readonly onEvent: (event: ServerEvent) => void;
  private cancel: (() => void) | null = null;

  constructor(clock: Clock, onEvent: (event: ServerEvent) => void) {
    this.clock = clock;
    this.onEvent = onEvent;
  }

  /** Handles a change of this server's role or leader. `leader` is 0 if no leader is known. */
  changed(role: Role, leader: ServerId, term: Term): void {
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
