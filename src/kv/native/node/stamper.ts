import type { Raft } from "../../../raft/index.ts";
import type { OnEvent } from "../../events/events.ts";
import type { Clock } from "../../platform/ports.ts";
import { STAMP_LEVEL } from "../../protocol/feature-level.ts";
import { pruningBudget } from "../state/stamps/stamp-pruner.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { PolledRead } from "../store/cold/polled-read.ts";
import type { FeatureLevels } from "./feature-levels.ts";
import type { MajorityClock } from "./majority-clock.ts";

/** How long the first writes of a new cluster wait for all members to report their versions. */
const START_WAIT_MS = 2_000;

export interface StamperParts {
  readonly raft: Pick<Raft, "role" | "term">;
  readonly machine: StateMachine;
  readonly levels: Pick<FeatureLevels, "reach" | "hasOlderMember">;
  readonly wallClock: Pick<MajorityClock, "nowMs" | "poll">;
  readonly clock: Clock;
  /** Wakes the main loop, so that waiting writes are proposed. */
  readonly wake: () => void;
  readonly onEvent: OnEvent;
}

/** A server's part in recording times and authors (ADR 44): it supplies the time, and turns recording on in a new cluster. */
export class Stamper {
  private readonly parts: StamperParts;
  private readonly pruning = new PolledRead();
  /** When this server, as the leader, found that the cluster had never had a write. */
  private newSinceMs: number | undefined;
  /** Whether `holdsWrites` has held writes back because the cluster's level was unknown. */
  private awaitsLevel = false;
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

  /**
   * Returns whether a leader below `STAMP_LEVEL` must hold writes back, because they may need stamps. A new cluster is about
   * to reach that level, and a new leader's log may have reached it in entries that are not applied yet.
   */
  holdsWrites(): boolean {
    const { raft, machine, levels, clock } = this.parts;
    this.awaitsLevel = machine.appliedTerm !== raft.term && !levels.hasOlderMember(STAMP_LEVEL);
    if (this.awaitsLevel) return true;
    return this.newSinceMs !== undefined && clock.nowMs() < this.newSinceMs + START_WAIT_MS;
  }

  /** Call it after applying entries. */
  applied(): void {
    if (this.awaitsLevel) this.parts.wake();
    this.awaitsLevel = false;
    this.startIfNew();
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
    this.startIfNew();
  }

  /** Raises the feature level of a cluster that has had no write, if this server is its leader. */
  private startIfNew(): void {
    const { raft, machine, levels, clock, wake } = this.parts;
    if (this.newSinceMs === undefined && machine.hasTime) return;
    if (raft.role !== "leader" || machine.appliedTerm !== raft.term) return;
    if (machine.featureLevel >= STAMP_LEVEL || levels.hasOlderMember(STAMP_LEVEL)) {
      if (this.newSinceMs !== undefined) wake();
      this.newSinceMs = undefined;
      return;
    }
    this.newSinceMs ??= clock.nowMs();
    void levels.reach(STAMP_LEVEL);
  }

  private reportCorrection(): void {
    const { lastCorrection } = this.parts.machine.stamps.clock;
    if (lastCorrection === undefined || lastCorrection.revision === this.reportedRevision) return;
    this.reportedRevision = lastCorrection.revision;
    this.parts.onEvent({ kind: "timesCorrected", ...lastCorrection });
  }
}
