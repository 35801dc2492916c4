import type { Role, ServerId, Term } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";
import type { ServerEvent } from "./events.ts";

/** An election takes a second or two. If it takes longer, somebody has to look. */
const LEADERLESS_MS = 5_000;

/** Tells who leads, and when nobody has for some time. */
export class LeaderNews {
  private readonly clock: Clock;
  private readonly onEvent: (event: ServerEvent) => void;
  private cancel: (() => void) | null = null;

  constructor(clock: Clock, onEvent: (event: ServerEvent) => void) {
    this.clock = clock;
    this.onEvent = onEvent;
  }

  /** @param leader  0: none is known */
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
