import type { Raft } from "../../../../raft/index.ts";
import { KV_ALARM_DIFFERS, KV_ALARM_FAULT, KV_ALARM_STALLED } from "../../../gen/kv.ts";
import type { Lease } from "../../state/lease.ts";
import type { StateMachine } from "../../state/state-machine.ts";
import type { LogTime } from "../log-time.ts";
import type { Checkpointer } from "./checkpointer.ts";
import { HashCheck, type HashCheckParts } from "./hash-check.ts";
import type { Housekeeper } from "./housekeeper.ts";
import { Scrubber } from "./scrubber.ts";
import { type Job, StallWatch } from "./stall-watch.ts";

const LOOK_MS = 5_000;
const PATIENCE_MS = 60_000;
/** For work that waits while a backup is read, or the store's file is copied. */
const LONG_PATIENCE_MS = 1_800_000;
/** How many leases each look goes through for an overdue one. */
const LOOKED_LEASES = 10_000;
/** For how long a fault raises its alarm. */
const FAULT_MS = 3_600_000;

/** What the operator should know of. */
export interface CheckEvents {
  /** Something is not as it should be, or is again; the server continues. */
  onFinding(message: string): void;
  /** The program is wrong, and a write was refused for that. */
  onFault(error: unknown, procedure: string, index: number): void;
}

export interface SelfCheckParts extends Omit<HashCheckParts, "tell"> {
  readonly raft: Pick<Raft, "role" | "leader" | "commitIndex">;
  readonly machine: StateMachine;
  readonly checkpointer: Pick<Checkpointer, "savedIndex" | "reclaiming" | "reach">;
  readonly housekeeper: Pick<Housekeeper, "hasToCompact">;
  readonly logTime: Pick<LogTime, "nowMs">;
  /** Another alarm says why the store stands still: the disk is full, or a snapshot comes. */
  readonly isExcused: () => boolean;
  readonly events: CheckEvents;
  readonly onFailure: (error: unknown) => void;
}

/** All that a server does to notice that it is wrong: about its data, or in work that nobody waits for. */
export class SelfChecks {
  readonly hashCheck: HashCheck;
  readonly scrubber: Scrubber;
  private readonly parts: SelfCheckParts;
  private readonly stalls: StallWatch;
  private cancel: () => void = () => {};
  private faultMs = Number.NEGATIVE_INFINITY;
  private toldFaultMs = Number.NEGATIVE_INFINITY;
  private toldStrays = 0;
  private leases: Iterator<Lease> | undefined;
  private overdue: Lease | undefined;

  constructor(parts: SelfCheckParts) {
    this.parts = parts;
    const { machine, clock, events, onFailure } = parts;
    const tell = (message: string): void => events.onFinding(message);
    this.hashCheck = new HashCheck({ ...parts, tell });
    this.scrubber = new Scrubber({ store: machine.store, hashCheck: this.hashCheck, clock, onFailure });
    this.stalls = new StallWatch(this.jobs(), tell);
    machine.onFault = (error, name) => this.faulted(error, name);
  }

  /** As in `kv_server_status`. */
  get alarms(): number {
    return (
      (this.stalls.isAnyStalled ? KV_ALARM_STALLED : 0) |
      (this.hashCheck.isInDoubt ? KV_ALARM_DIFFERS : 0) |
      (this.parts.clock.nowMs() < this.faultMs + FAULT_MS ? KV_ALARM_FAULT : 0)
    );
  }

  start(): void {
    this.hashCheck.start();
    this.scrubber.start();
    this.lookLater();
  }

  stop(): void {
    this.hashCheck.stop();
    this.scrubber.stop();
    this.cancel();
  }

  private lookLater(): void {
    this.cancel = this.parts.clock.after(LOOK_MS, () => {
      this.lookLater();
      try {
        this.stalls.look(LOOK_MS);
        this.tellOfStrays();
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
      job("applying the log", PATIENCE_MS, () =>
        when(machine.appliedIndex < raft.commitIndex, machine.appliedIndex),
      ),
      job("writing checkpoints", PATIENCE_MS, () =>
        when(checkpointer.savedIndex < machine.appliedIndex, checkpointer.savedIndex),
      ),
      job("compacting history", PATIENCE_MS, () => when(housekeeper.hasToCompact, store.oldestRevision)),
      job("ending leases", PATIENCE_MS, () => this.overdueLease()),
      job("removing compacted history", LONG_PATIENCE_MS, () =>
        when(!store.isClean || checkpointer.reclaiming.hasWork, store.reclaimer.steps),
      ),
      job("checking the disk", LONG_PATIENCE_MS, () => when(raft.leader !== 0, this.scrubber.position)),
    ];
  }

  /** The same one, for as long as it is overdue. */
  private overdueLease(): Lease | undefined {
    const { raft, machine, logTime } = this.parts;
    const nowMs = logTime.nowMs();
    if (raft.role !== "leader" || nowMs === undefined) return undefined;
    const { leases } = machine;
    const isOverdue = (lease: Lease | undefined): boolean =>
      lease !== undefined && nowMs >= lease.deadlineMs && leases.late(lease.id, nowMs).includes(lease);
    for (let looks = 0; looks < LOOKED_LEASES && !isOverdue(this.overdue); looks++) {
      this.leases ??= leases.all();
      this.overdue = this.leases.next().value;
      if (this.overdue !== undefined) continue;
      this.leases = undefined;
      break;
    }
    return isOverdue(this.overdue) ? this.overdue : undefined;
  }

  private tellOfStrays(): void {
    const { machine, events } = this.parts;
    const count = machine.store.reclaimer.straysRemoved - this.toldStrays;
    if (count === 0) return;
    this.toldStrays += count;
    events.onFinding(
      `removed from the disk ${count} of the records that compaction had left there by mistake`,
    );
  }

  /**
   * A server of another version may decide the write, and so may this one after an upgrade. So the refusal goes
   * into a checkpoint at once, and the others are asked soon (ADR 28).
   */
  private faulted(error: unknown, procedure: string): void {
    const { machine, checkpointer, clock, events } = this.parts;
    this.faultMs = clock.nowMs();
    void checkpointer.reach(machine.appliedIndex, LOOK_MS);
    // Its client sends the write again and again.
    if (this.faultMs < this.toldFaultMs + LOOK_MS) return;
    this.toldFaultMs = this.faultMs;
    events.onFault(error, procedure, machine.appliedIndex);
    this.hashCheck.start();
  }
}
