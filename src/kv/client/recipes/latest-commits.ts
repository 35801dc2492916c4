import type { Clock } from "../../platform/ports.ts";
import type { Snapshot } from "./update-commit.ts";

/**
 * The results of the commits whose updates have ended in this turn of the event loop. An update that starts in the same
 * turn, as in a loop, uses such a result instead of its first read.
 */
export class LatestCommits {
  private readonly clock: Pick<Clock, "endOfTurn">;
  private readonly byKey = new Map<string, Snapshot>();

  constructor(clock: Pick<Clock, "endOfTurn">) {
    this.clock = clock;
  }

  add(snapshot: Snapshot): void {
    if (this.byKey.size === 0) this.clock.endOfTurn(() => this.byKey.clear());
    for (const name of snapshot.keys.keys()) this.byKey.set(name, snapshot);
  }

  /** Returns a result that includes the key. Only one update gets it, because only one of them could commit. */
  take(name: string): Snapshot | undefined {
    const snapshot = this.byKey.get(name);
    this.byKey.delete(name);
    return snapshot;
  }
}
