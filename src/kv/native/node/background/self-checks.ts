import { LogLimiter } from "../../../../base/log-limiter.ts";
import { sizeText } from "../../../../base/size-text.ts";
import type { Raft } from "../../../../raft/index.ts";
import { KV_ALARM_DIFFERS, KV_ALARM_FAULT, KV_ALARM_STALLED } from "../../../gen/kv.ts";
import { RESOURCES, WARNING_SHARE } from "../../../protocol/resources.ts";
import { FAULT_ALARM_MS, LONG_STALL_MS, SELF_CHECK_MS, STALL_MS } from "../../policy.ts";
import type { StateMachine } from "../../state/state-machine.ts";
import type { LogTime } from "../log-time.ts";
import type { Checkpointer } from "./checkpointer.ts";
import { HashCheck, type HashCheckParts } from "./hash-check.ts";
import type { Housekeeper } from "./housekeeper.ts";
import { Scrubber } from "./scrubber.ts";
import { type Job, StallWatch } from "./stall-watch.ts";

export interface SelfCheckParts extends HashCheckParts {
  readonly raft: Pick<Raft, "role" | "leader" | "commitIndex">;
  readonly machine: StateMachine;
  readonly checkpointer: Pick<Checkpointer, "savedIndex" | "reclaiming" | "reach">;
  readonly housekeeper: Pick<Housekeeper, "hasToCompact">;
  readonly logTime: Pick<LogTime, "nowMs">;
  /** Whether another alarm already explains a lack of progress: the disk is full, or a snapshot is being received. */
  readonly isExcused: () => boolean;
  readonly onFailure: (error: unknown) => void;
}

/** Runs the checks with which a server detects damaged data and stalled background work. */
export class SelfChecks {
  readonly hashCheck: HashCheck;
  readonly scrubber: Scrubber;
  private readonly parts: SelfCheckParts;
  private readonly stalls: StallWatch;
  private cancel: () => void = () => {};
  private faultMs = Number.NEGATIVE_INFINITY;
  private readonly faultReports = new LogLimiter(SELF_CHECK_MS);
  private reportedStrays = 0;
  private hasReportedDebt = false;

  constructor(parts: SelfCheckParts) {
    this.parts = parts;
    const { machine, clock, onEvent, onFailure } = parts;
    this.hashCheck = new HashCheck(parts);
    this.scrubber = new Scrubber({ store: machine.store, hashCheck: this.hashCheck, clock, onFailure });
    this.stalls = new StallWatch(this.jobs(), onEvent);
    machine.onFault = (error, name) => this.faulted(error, name);
  }

  /** The alarm bits that these checks contribute to `kv_server_status`. */
  get alarms(): number {
    return (
      (this.stalls.isAnyStalled ? KV_ALARM_STALLED : 0) |
      (this.hashCheck.isInDoubt ? KV_ALARM_DIFFERS : 0) |
      (this.parts.clock.nowMs() < this.faultMs + FAULT_ALARM_MS ? KV_ALARM_FAULT : 0)
    );
  }

  start(): void {
    this.hashCheck.start();
    this.scrubber.start();
    this.scheduleCheck();
  }

  stop(): void {
    this.hashCheck.stop();
    this.scrubber.stop();
    this.cancel();
  }

  private scheduleCheck(): void {
    this.cancel = this.parts.clock.after(SELF_CHECK_MS, () => {
      this.scheduleCheck();
      try {
        this.stalls.poll(SELF_CHECK_MS);
        this.reportStrays();
        this.reportDebt();
      } catch (error) {
        this.parts.onFailure(error);
      }
    });
  }

  private jobs(): Job[] {
    const { raft, machine, checkpointer, housekeeper, isExcused } = this.parts;
    const { store } = machine;
    const job = (name: string, patienceMs: number, position: () => unknown): Job => ({
      name,
      patienceMs,
      position: () => (isExcused() ? undefined : position()),
    });
    const when = (isDue: boolean, position: unknown): unknown => (isDue ? position : undefined);
    return [
      job("applying the log", STALL_MS, () =>
        when(machine.appliedIndex < raft.commitIndex, machine.appliedIndex),
      ),
      job("writing checkpoints", STALL_MS, () =>
        when(checkpointer.savedIndex < machine.appliedIndex, checkpointer.savedIndex),
      ),
      job("compacting history", STALL_MS, () => when(housekeeper.hasToCompact, store.oldestRevision)),
      job("ending leases", STALL_MS, () => this.overdueLease()),
      job("removing compacted history", LONG_STALL_MS, () =>
        when(!store.isClean || checkpointer.reclaiming.hasWork, store.reclaimer.steps),
      ),
      job("checking the disk", LONG_STALL_MS, () => when(raft.leader !== 0, this.scrubber.position)),
    ];
  }

  /** Identifies the overdue lease that is next to end, if there is any. An unchanged result reveals a stall. */
  private overdueLease(): string | undefined {
    const { raft, machine, logTime } = this.parts;
    const nowMs = logTime.nowMs();
    if (raft.role !== "leader" || nowMs === undefined) return undefined;
    const [lease] = machine.leases.overdue(nowMs, 1);
    return lease && `${lease.id} ${lease.deadlineMs}`;
  }

  /** Logs when the removal of history has fallen behind, and when it has caught up. */
  private reportDebt(): void {
    const { checkpointer, onEvent } = this.parts;
    const { bytes, limitBytes } = checkpointer.reclaiming.debt;
    const isBehind = bytes > (this.hasReportedDebt ? 1 - WARNING_SHARE : WARNING_SHARE) * limitBytes;
    if (isBehind === this.hasReportedDebt) return;
    this.hasReportedDebt = isBehind;
    onEvent({
      kind: "finding",
      message: isBehind
        ? `the removal of compacted history is ${sizeText(Math.round(bytes))} behind; ${RESOURCES.history_debt.advice}`
        : "the removal of compacted history has caught up",
    });
  }

  private reportStrays(): void {
    const { machine, onEvent } = this.parts;
    const count = machine.store.reclaimer.straysRemoved - this.reportedStrays;
    if (count === 0) return;
    this.reportedStrays += count;
    onEvent({
      kind: "finding",
      message: `removed from the disk ${count} of the records that compaction had left there by mistake`,
    });
  }

  /**
   * Handles a write that was refused because of an internal error. Another version might apply that write, on a peer or
   * here after an upgrade. So the refusal is checkpointed at once, and hashes are compared soon (ADR 28).
   */
  private faulted(error: unknown, procedure: string): void {
    const { machine, checkpointer, clock, onEvent } = this.parts;
    this.faultMs = clock.nowMs();
    void checkpointer.reach(machine.appliedIndex, SELF_CHECK_MS);
    // Limit the rate of reports, because the client keeps retrying the write.
    if (!this.faultReports.allows(this.faultMs)) return;
    onEvent({ kind: "callFailed", procedure, peer: `entry ${machine.appliedIndex} of the log`, error });
    this.hashCheck.start();
  }
}
