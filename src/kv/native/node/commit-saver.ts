import type { LogIndex, Raft } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";
import type { Log } from "../log/log.ts";
import { COMMIT_SAVE_IDLE_MS } from "../policy.ts";

export interface CommitSaverParts {
  readonly raft: Pick<Raft, "commitIndex" | "lastIndex" | "leader">;
  readonly log: Pick<Log, "durableIndex" | "lastIndex" | "saveCommitIndex">;
  readonly clock: Pick<Clock, "after">;
  readonly isStopped: () => boolean;
}

/**
 * Saves the commit index once writes have stopped. Otherwise a server that restarts without a quorum would not know
 * that the last writes are committed.
 */
export class CommitSaver {
  private readonly parts: CommitSaverParts;
  private isAwaitingIdle = false;
  private savedIndex: LogIndex = 0;

  constructor(parts: CommitSaverParts) {
    this.parts = parts;
  }

  /** Call whenever the commit index may have changed. */
  saveWhenIdle(): void {
    const { raft, log, clock, isStopped } = this.parts;
    const { commitIndex } = raft;
    if (this.isAwaitingIdle || commitIndex === this.savedIndex) return;
    this.isAwaitingIdle = true;
    clock.after(COMMIT_SAVE_IDLE_MS, () => {
      this.isAwaitingIdle = false;
      if (isStopped()) return;
      // The core's last index includes the entries that this turn of the event loop has yet to append to the log.
      const isWriting =
        log.durableIndex < raft.lastIndex || (raft.leader !== 0 && commitIndex < log.lastIndex);
      if (raft.commitIndex !== commitIndex || isWriting) return this.saveWhenIdle();
      this.savedIndex = commitIndex;
      log.saveCommitIndex(commitIndex);
    });
  }
}
