import type { OnEvent } from "../../events/events.ts";
import { pruningBudget } from "../state/stamps/stamp-pruner.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { PolledRead } from "../store/cold/polled-read.ts";
import type { MajorityClock } from "./majority-clock.ts";

export interface StamperParts {
  readonly machine: StateMachine;
  readonly wallClock: Pick<MajorityClock, "nowMs" | "poll">;
  readonly onEvent: OnEvent;
}

/** A server's part in recording times and authors: it supplies the time, and turns recording on in a new cluster. */
export class Stamper {
  private readonly parts: StamperParts;
  private readonly pruning = new PolledRead();
  /** The revision of the last correction that needs no further report. */
  private reportedRevision: number | undefined;

  constructor(parts: StamperParts) {
    this.parts = parts;
    this.reportedRevision = parts.machine.stamps.clock.lastCorrection?.revision;
  }

  /** Returns the wall-clock time for the next writes. */
  nowMs(): number {
    return this.parts.wallClock.nowMs();
  }

  /** Whether the next write would correct the times that a wrong clock has given to earlier changes. */
  get isCorrectionDue(): boolean {
    return this.parts.machine.stamps.clock.isReturn(this.nowMs());
  }

  /** Does the periodic work. Call it ten times a second. */
  poll(): void {
    const { machine, wallClock } = this.parts;
    wallClock.poll();
    const budget = pruningBudget();
    this.pruning.poll(machine.store.cold, () => {
      if (!machine.isInstalling) machine.stamps.prune(machine.store, budget);
    });
    this.reportCorrection();
  }

  private reportCorrection(): void {
    const { lastCorrection } = this.parts.machine.stamps.clock;
    if (lastCorrection === undefined || lastCorrection.revision === this.reportedRevision) return;
    this.reportedRevision = lastCorrection.revision;
    this.parts.onEvent({ kind: "timesCorrected", ...lastCorrection });
  }
}
