/**
 * The health of a server, and the leader's reactions to it. Start reading at `ServerHealth` below, then
 * `handover.ts`, which moves the leadership to a healthier voter.
 *
 * The consensus core knows nothing of health, so safety does not depend on it. An unhealthy server still takes part in
 * elections, because it may have the only complete log.
 */
import type { Shortage } from "../../../../base/shortage.ts";
import type { LogIndex, Raft } from "../../../../raft/index.ts";
import { majorityOf } from "../../../../raft/quorum.ts";
import type { OnEvent } from "../../../events/events.ts";
import {
  KV_ALARM_BACKLOG,
  KV_ALARM_BEHIND,
  KV_ALARM_BLOCKED,
  KV_ALARM_DISK_FULL,
  KV_ALARM_DISK_HUNG,
  KV_ALARM_DISK_LOW,
  KV_ALARM_DISK_RESERVE,
  KV_ALARM_DISK_SLOW,
  KV_ALARM_MEMORY_FULL,
  KV_ALARM_OUT_OF_FILES,
  KV_ALARM_SNAPSHOT,
  KV_ALARM_STALLED,
  KV_ALARM_UNREACHABLE,
} from "../../../gen/kv.ts";
import { FIT, type Health, healthOf } from "../../../protocol/health.ts";
import type { WaitCause } from "../../../protocol/write-waits.ts";
import type { Log } from "../../log/log.ts";
import { POLL_TICKS, TICK_MS } from "../../policy.ts";
import type { StateMachine } from "../../state/state-machine.ts";
import type { Peers } from "../peers/peers.ts";
import type { DiskRoom } from "../space/disk-room.ts";
import type { StateMemory } from "../state-memory.ts";
import { Backlog } from "./backlog.ts";
import { AT_MEASURED_LIMIT, NEEDS_COMPACTION } from "./follower-health.ts";
import { Lag } from "./lag.ts";
import { SyncDelays } from "./sync-delays.ts";

/** A resource without which a server cannot store entries. */
export type Resource = Shortage | "memory";

/** How many bytes of writes a leader may have in progress, and what further writes wait for. */
export interface WriteRoom {
  readonly bytes: number;
  readonly cause: WaitCause;
}

/** Observations of the disk that holds the data directory. */
export interface DiskCondition {
  /** Whether an operation has been pending for too long. */
  isHung(): boolean;
  /** Whether little space is left. */
  isLow(): boolean;
  /** Whether no more files can be opened. No connection can be accepted then either. */
  lacksFiles(): boolean;
}

export interface ServerHealthParts {
  readonly raft: Pick<Raft, "role" | "commitIndex" | "configuration">;
  readonly log: Pick<Log, "shortage" | "hasRoomFor" | "durableIndex" | "lastIndex">;
  readonly machine: Pick<StateMachine, "appliedIndex" | "store">;
  readonly memory: Pick<StateMemory, "isFull" | "isAtMeasuredLimit" | "needsCompaction" | "isBlocked">;
  /** Whether the history of an earlier compaction is still being removed. */
  readonly isReclaiming: () => boolean;
  readonly peers: Pick<Peers, "isOneWay">;
  readonly disk: DiskCondition;
  readonly room: Pick<DiskRoom, "isUsedUp">;
  /** Returns the shortage that made the last checkpoint or incoming snapshot fail, or null if there is none. */
  readonly storeShortage: () => Shortage | null;
  readonly isFetchingSnapshot: () => boolean;
  readonly backlogLimitBytes: () => number;
  /** Returns the size of the writes that the removal of history can keep up with. */
  readonly historyRoomBytes: () => number;
  readonly electionTimeoutMs: number;
  readonly onEvent: OnEvent;
}

/** Combines everything that can keep this server from storing writes into one state with a cause. */
export class ServerHealth {
  private readonly parts: ServerHealthParts;
  private readonly backlog: Backlog;
  private readonly syncs: SyncDelays;
  private readonly applyLag: Lag;
  private leaderCommitIndex: LogIndex = 0;
  /** Whether entries were refused during the current shortage. */
  private hasRefused = false;
  private reported: Health = FIT;
  private reportedShortage: Shortage | null = null;

  constructor(parts: ServerHealthParts) {
    this.parts = parts;
    this.backlog = new Backlog(parts.machine.store, parts.backlogLimitBytes);
    const polls = Math.ceil(parts.electionTimeoutMs / (POLL_TICKS * TICK_MS));
    this.syncs = new SyncDelays(polls);
    this.applyLag = new Lag(polls);
  }

  get current(): Health {
    return healthOf(this.alarms);
  }

  /** The KV_ALARM_ flags that encode the health, for clients and for the leader. */
  get alarms(): number {
    const { memory } = this.parts;
    return (
      (this.faultAlarms() || this.delayAlarms()) |
      (memory.isFull ? KV_ALARM_MEMORY_FULL : 0) |
      (this.shortage === "space" ? 0 : this.lowSpaceAlarms())
    );
  }

  /** The same for the leader, which also needs to know what to do about full memory. */
  get alarmsForLeader(): number {
    const { isAtMeasuredLimit } = this.parts.memory;
    return (
      this.alarms |
      (isAtMeasuredLimit ? AT_MEASURED_LIMIT : 0) |
      (this.needsCompaction ? NEEDS_COMPACTION : 0)
    );
  }

  /** Whether this server's memory needs a compaction, beyond any whose effect is still to come. */
  get needsCompaction(): boolean {
    const { memory, isReclaiming } = this.parts;
    return memory.needsCompaction && !memory.isBlocked && !isReclaiming();
  }

  /** The resource that this server lacks, or null if there is no shortage. */
  get shortage(): Shortage | null {
    const { log, storeShortage, disk } = this.parts;
    return log.shortage ?? storeShortage() ?? (disk.lacksFiles() ? "files" : null);
  }

  /** Whether this follower has not applied the entries that the leader had committed an election timeout ago. */
  get isBehind(): boolean {
    const { raft, machine } = this.parts;
    return raft.role !== "leader" && this.applyLag.isLate(machine.appliedIndex);
  }

  /** Whether this server's disk lacks entries that a quorum had stored an election timeout ago. */
  get trailsQuorum(): boolean {
    return this.syncs.trailsQuorum;
  }

  /** Whether a follower must postpone entries until a checkpoint has ended. */
  get isBacklogFull(): boolean {
    return this.backlog.isFull;
  }

  /** Pacing is of no use while checkpoints fail. */
  get writeRoom(): WriteRoom {
    const { storeShortage, historyRoomBytes } = this.parts;
    if (storeShortage() !== null) return { bytes: Number.POSITIVE_INFINITY, cause: "checkpoint" };
    const historyBytes = historyRoomBytes();
    const { roomBytes } = this.backlog;
    return historyBytes < roomBytes
      ? { bytes: historyBytes, cause: "history_removal" }
      : { bytes: roomBytes, cause: "checkpoint" };
  }

  /**
   * Returns the resource that is lacking to store these entries, or null if they fit. The caller must refuse entries
   * that do not fit, and the server then counts as blocked until the shortage ends.
   */
  lackFor(bytes: number, entries: number): Resource | null {
    const { memory, log, storeShortage } = this.parts;
    if (memory.isBlocked) return "memory";
    const storeLack = this.backlog.isFull ? storeShortage() : null;
    const lack = log.hasRoomFor(bytes, entries) ? storeLack : log.shortage;
    if (lack !== null) this.hasRefused = true;
    return lack;
  }

  noteLeaderCommit(index: LogIndex): void {
    this.leaderCommitIndex = index;
  }

  poll(): void {
    const { raft, log, onEvent } = this.parts;
    this.backlog.poll();
    this.syncs.poll({
      durableIndex: log.durableIndex,
      lastIndex: log.lastIndex,
      commitIndex: raft.commitIndex,
    });
    this.applyLag.sample(this.leaderCommitIndex);
    if (this.shortage === null) this.hasRefused = false;
    const { current } = this;
    if (current === this.reported) return;
    this.reported = current;
    const { shortage, reportedShortage: previous } = this;
    if (shortage !== previous) onEvent({ kind: "shortage", of: shortage, previous });
    this.reportedShortage = shortage;
    onEvent({ kind: "health", ...current });
  }

  /**
   * Returns the KV_ALARM_ flags for faults such as a hung or full disk. A hung disk also raises the general alarm
   * KV_ALARM_STALLED.
   */
  private faultAlarms(): number {
    const { memory, disk, isFetchingSnapshot } = this.parts;
    const { shortage } = this;
    return (
      (disk.isHung() ? KV_ALARM_DISK_HUNG | KV_ALARM_STALLED : 0) |
      (this.isUnreachable() ? KV_ALARM_UNREACHABLE : 0) |
      (shortage === "space" ? KV_ALARM_DISK_FULL : 0) |
      (shortage === "files" ? KV_ALARM_OUT_OF_FILES : 0) |
      (memory.isBlocked || (shortage !== null && this.hasRefused) ? KV_ALARM_BLOCKED : 0) |
      (isFetchingSnapshot() ? KV_ALARM_SNAPSHOT : 0)
    );
  }

  private lowSpaceAlarms(): number {
    const { room, disk } = this.parts;
    if (room.isUsedUp) return KV_ALARM_DISK_RESERVE | KV_ALARM_DISK_LOW;
    return disk.isLow() ? KV_ALARM_DISK_LOW : 0;
  }

  /**
   * Returns the first alarm that applies: slow disk, checkpoint backlog, or lag behind the leader.
   * Each can cause the next.
   */
  private delayAlarms(): number {
    if (this.syncs.isSlow) return KV_ALARM_DISK_SLOW;
    if (this.backlog.isHigh) return KV_ALARM_BACKLOG;
    return this.isBehind ? KV_ALARM_BEHIND : 0;
  }

  /**
   * Whether a majority responds to this server but cannot connect to it, as after a wrong firewall rule or DNS record.
   * Raft alone would keep such a leader, although no request can be forwarded to it.
   */
  private isUnreachable(): boolean {
    const { raft, peers } = this.parts;
    const { voters } = raft.configuration;
    return voters.filter((server) => peers.isOneWay(server)).length >= majorityOf(voters.length);
  }
}
