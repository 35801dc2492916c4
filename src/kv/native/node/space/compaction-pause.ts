import type { LogIndex, Raft } from "../../../../raft/index.ts";
import type { StateMachine } from "../../state/state-machine.ts";
import type { Checkpointer } from "../background/checkpointer.ts";
import type { DiskRoom } from "./disk-room.ts";

/** How long to wait for one attempt to write the checkpoint. */
const ATTEMPT_MS = 5_000;

export interface CompactionPauseParts {
  readonly raft: Pick<Raft, "role">;
  readonly machine: Pick<StateMachine, "appliedIndex"> & {
    readonly store: { readonly oldestRevision: number };
  };
  readonly checkpointer: Pick<Checkpointer, "reach"> & { readonly reclaiming: { readonly hasWork: boolean } };
  readonly room: Pick<DiskRoom, "mayBeTight">;
  /** Called when entries can be applied again. */
  readonly wake: () => void;
}

/**
 * On a nearly full disk, gives each compaction a checkpoint of its own.
 *
 * A compaction frees space only after a checkpoint, and a checkpoint contains everything that has been applied. If a
 * follower that catches up also applied the writes that need this space, it could never write that checkpoint. The
 * leader does not pause, because it admits such writes only after the space has been freed.
 */
export class CompactionPause {
  private readonly parts: CompactionPauseParts;
  private oldestRevision: number;
  /** The number of compactions that wait for their checkpoint. */
  private waiting = 0;
  private isStopped = false;

  constructor(parts: CompactionPauseParts) {
    this.parts = parts;
    this.oldestRevision = parts.machine.store.oldestRevision;
  }

  /** Whether no further entry may be applied for now. */
  get isActive(): boolean {
    return this.waiting > 0 && this.parts.raft.role !== "leader";
  }

  /** Call after each applied entry. */
  applied(): void {
    const { machine, room } = this.parts;
    if (machine.store.oldestRevision === this.oldestRevision) return;
    this.oldestRevision = machine.store.oldestRevision;
    if (room.mayBeTight) void this.awaitCheckpoint(machine.appliedIndex);
  }

  stop(): void {
    this.isStopped = true;
  }

  /** Gives up after a failed attempt, unless an earlier compaction is still freeing space. */
  private async awaitCheckpoint(index: LogIndex): Promise<void> {
    const { checkpointer, wake } = this.parts;
    this.waiting += 1;
    while (!this.isStopped) {
      const isFreeingSpace = checkpointer.reclaiming.hasWork;
      if ((await checkpointer.reach(index, ATTEMPT_MS)) === "reached" || !isFreeingSpace) break;
    }
    this.waiting -= 1;
    wake();
  }
}
