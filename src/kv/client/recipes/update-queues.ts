import type { Clock } from "../../platform/ports.ts";
import type { Snapshot } from "./update-commit.ts";

/** An update's position in a queue. */
export interface Turn {
  /** The queue's key. */
  readonly name: string;
  /** Resolves when all earlier updates have left, with the keys as the last of them knew them. */
  readonly ready: Promise<Snapshot | undefined>;
  leave(snapshot: Snapshot | undefined): void;
}

/**
 * Lets the updates of one client take turns on a contended key, because only one of their commits could succeed. A queue
 * can also rest, which gives other clients their turns.
 */
export class UpdateQueues {
  private readonly tails = new Map<string, Turn["ready"]>();
  private readonly restEndsMs = new Map<string, number>();
  private readonly clock: Pick<Clock, "nowMs">;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.clock = clock;
  }

  hasMembers(name: string): boolean {
    return this.tails.has(name);
  }

  /** Whether an update of this key must join the queue before it commits. */
  has(name: string): boolean {
    return this.hasMembers(name) || this.restLeftMs(name) > 0;
  }

  startRest(name: string, durationMs: number): void {
    const nowMs = this.clock.nowMs();
    for (const [other, endMs] of this.restEndsMs) if (endMs <= nowMs) this.restEndsMs.delete(other);
    this.restEndsMs.set(name, nowMs + durationMs);
  }

  restLeftMs(name: string): number {
    const endMs = this.restEndsMs.get(name);
    return endMs === undefined ? 0 : Math.max(endMs - this.clock.nowMs(), 0);
  }

  join(name: string): Turn {
    const ready = this.tails.get(name) ?? Promise.resolve(undefined);
    let leave!: Turn["leave"];
    const left = new Promise<Snapshot | undefined>((resolve) => {
      leave = resolve;
    });
    const tail = Promise.all([ready, left]).then(([earlier, own]) => {
      if (this.tails.get(name) === tail) this.tails.delete(name);
      return own ?? earlier;
    });
    this.tails.set(name, tail);
    return { name, ready, leave };
  }
}
