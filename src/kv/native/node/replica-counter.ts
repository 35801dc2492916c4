import type { LogIndex, RaftStatus } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";

export interface ReplicaCount {
  /** The number of voters that are known to have the entry on disk. */
  readonly replicas: number;
  readonly members: number;
}

interface Waiter {
  readonly index: LogIndex;
  /** Whether the caller's wait has timed out. */
  isOver: boolean;
  readonly resolve: (count: ReplicaCount | null) => void;
}

/**
 * Counts the voters that have a log entry on disk, waiting until all do or the wait times out. Only the leader has this
 * information. Learners are not counted.
 */
export class ReplicaCounter {
  private readonly status: () => RaftStatus;
  private readonly clock: Clock;
  private waiters: Waiter[] = [];
  private stopped = false;

  constructor(status: () => RaftStatus, clock: Clock) {
    this.status = status;
    this.clock = clock;
  }

  /** Waits up to `waitMs` for all voters to store `index`. Resolves with null if this server is not the leader. */
  count(index: LogIndex, waitMs: number): Promise<ReplicaCount | null> {
    return new Promise((resolve) => {
      const cancel = this.clock.after(waitMs, () => {
        waiter.isOver = true;
        this.check();
      });
      const answer = (count: ReplicaCount | null): void => {
        cancel();
        resolve(count);
      };
      const waiter: Waiter = { index, isOver: waitMs <= 0, resolve: answer };
      this.waiters.push(waiter);
      this.check();
    });
  }

  /** Resolves the waits that are complete. Call whenever a match index may have advanced. */
  check(): void {
    if (this.waiters.length > 0) this.settle();
  }

  /** Makes all pending and future counts resolve at once, because the server is stopping. */
  stop(): void {
    this.stopped = true;
    this.check();
  }

  private settle(): void {
    const { role, voters, matchIndex } = this.status();
    const matches = voters.map((voter) => matchIndex.get(voter) ?? 0);
    this.waiters = this.waiters.filter((waiter) => {
      const replicas = matches.filter((match) => match >= waiter.index).length;
      const mayWait = !this.stopped && !waiter.isOver;
      if (role === "leader" && replicas < matches.length && mayWait) return true;
      waiter.resolve(role === "leader" ? { replicas, members: matches.length } : null);
      return false;
    });
  }
}
