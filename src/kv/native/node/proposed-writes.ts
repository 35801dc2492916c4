import type { LogIndex } from "../../../raft/index.ts";
import { usesSession } from "../../protocol/procedures.ts";
import type { WaitCause } from "../../protocol/write-waits.ts";
import { commandArgs } from "../state/command.ts";
import { IndexQueue } from "./index-queue.ts";
import { giveUpUncertain, type PendingWrite } from "./pending-write.ts";

/** The size of the session id and the sequence number, with which the arguments of a write begin. */
const CALL_ID_BYTES = 16;

/**
 * The writes that this leader has put into the log in its current term, until their entries are applied.
 *
 * On slow disks, that can take so long that a client retries. The retry then waits for the existing entry. With an entry
 * of its own, each retry would wait as long again, and the client would never get a result.
 */
export class ProposedWrites {
  private readonly byIndex = new IndexQueue<PendingWrite>();
  /** The indexes of the writes that are past their deadline, by session and sequence number. */
  private readonly lateIndexes = new Map<string, LogIndex>();

  get size(): number {
    return this.byIndex.size;
  }

  get oldest(): PendingWrite | undefined {
    for (const [, write] of this.byIndex) return write;
    return undefined;
  }

  /** Whether any write is so late that its client may retry it. */
  get expectsRetries(): boolean {
    return this.lateIndexes.size > 0;
  }

  add(index: LogIndex, write: PendingWrite): void {
    this.byIndex.set(index, write);
  }

  take(index: LogIndex): PendingWrite | undefined {
    return this.byIndex.delete(index);
  }

  takeAll(): [LogIndex, PendingWrite][] {
    const writes = [...this.byIndex];
    this.byIndex.clear();
    this.lateIndexes.clear();
    return writes;
  }

  /**
   * Fails the writes whose deadline passed at least `graceMs` ago.
   * @returns the index of the last of them, or 0 if there is none
   */
  expire(nowMs: number, graceMs: number, cause?: WaitCause): LogIndex {
    let lastIndex = 0;
    this.lateIndexes.clear();
    for (const [index, write] of this.byIndex) {
      if (write.deadlineMs > nowMs) continue;
      if (write.deadlineMs + graceMs <= nowMs) {
        lastIndex = index;
        this.byIndex.delete(index);
        giveUpUncertain(write, cause);
      } else if (hasSession(write)) {
        this.lateIndexes.set(callIdOf(write), index);
      }
    }
    return lastIndex;
  }

  /** If `write` repeats a late write, gives it the entry of that abandoned attempt and returns true. */
  attachRetry(write: PendingWrite): boolean {
    const index = hasSession(write) ? this.lateIndexes.get(callIdOf(write)) : undefined;
    if (index === undefined) return false;
    const earlier = this.byIndex.get(index);
    if (earlier === undefined || !isSameCall(earlier, write)) return false;
    write.term = earlier.term;
    this.byIndex.replace(index, write);
    giveUpUncertain(earlier);
    return true;
  }
}

function hasSession({ procedure, exactlyOnce }: PendingWrite): boolean {
  return exactlyOnce && usesSession(procedure.proc);
}

function callIdOf({ command }: PendingWrite): string {
  return Buffer.from(commandArgs(command).subarray(0, CALL_ID_BYTES)).toString("latin1");
}

/** Whether two writes are attempts of one call, so that the result of one entry is right for both. */
function isSameCall(first: PendingWrite, second: PendingWrite): boolean {
  return (
    first.procedure.proc === second.procedure.proc &&
    first.rightsVersion === second.rightsVersion &&
    Buffer.compare(commandArgs(first.command), commandArgs(second.command)) === 0
  );
}
