import type { LogIndex, RaftStatus } from "../../../raft/index.ts";
import type { Clock } from "../../platform/ports.ts";

export interface ReplicaCount {
  /** Servers that are known to have it on disk. */
  readonly replicas: number;
  readonly members: number;
}

interface Waiter {
  readonly index: LogIndex;
  /** When the caller stops waiting. */
  isOver: boolean;
  readonly resolve: (count: ReplicaCount | null) => void;
}

/**
 * Says on how many disks a log entry is, once it is on all or the caller's time is over. Only a leader knows
 * this. The disks of learners do not count.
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

  /** null: this server does not lead, or not any more. */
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

  /** To be called when something may have become durable somewhere. */
  check(): void {
    if (this.waiters.length > 0) this.settle();
  }

  /** The server stops: all are answered now, and later ones at once. */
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
