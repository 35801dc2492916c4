import type { ServerId } from "../../../raft/index.ts";
import { statusOfReply } from "../../protocol/refusal.ts";
import { FORMER_LEADER_GRACE_MS } from "../policy.ts";
import { commandArgs } from "../state/command.ts";
import { IndexQueue } from "./index-queue.ts";
import type { Peers } from "./peers/peers.ts";
import { answer, giveUp, giveUpUncertain, isDefiniteOutcome, type PendingWrite } from "./pending-write.ts";

/** A write that has been forwarded to the current or a former leader. */
interface Forward {
  readonly number: number;
  readonly write: PendingWrite;
  readonly leader: ServerId;
  /** For a write that must not be sent twice, the end of the wait for a former leader's response. */
  graceEndsMs?: number;
}

export interface ForwardedWritesParts {
  readonly peers: Pick<Peers, "forward">;
  /** Queues a write again that was certainly not applied. */
  readonly tryAgain: (write: PendingWrite) => void;
  /** Queues a write again that may have been applied, but is safe to retry. */
  readonly tryAgainUncertain: (write: PendingWrite) => void;
}

/** The writes that this follower has forwarded to a leader, until they are answered or queued again. */
export class ForwardedWrites {
  private readonly parts: ForwardedWritesParts;
  private readonly forwards = new IndexQueue<Forward>();
  private nextNumber = 1;
  private commandBytes = 0;
  /** The last known leader, which is kept to detect a leader change. */
  private leader: ServerId = 0;

  constructor(parts: ForwardedWritesParts) {
    this.parts = parts;
  }

  get size(): number {
    return this.forwards.size;
  }

  /** The total size of the writes' commands. */
  get bytes(): number {
    return this.commandBytes;
  }

  send(write: PendingWrite, leader: ServerId, timeoutMs: number): void {
    const forward: Forward = { number: this.nextNumber++, write, leader };
    const { procedure, command, rightsVersion, user } = write;
    this.forwards.set(forward.number, forward);
    this.commandBytes += command.length;
    this.parts.peers
      .forward(leader, procedure.proc, commandArgs(command), timeoutMs, rightsVersion, user)
      .then(
        (result) => {
          if (this.end(forward)) this.answered(write, result);
        },
        () => {
          if (this.end(forward)) this.unanswered(write);
        },
      );
  }

  /** After a leader change, queues the writes again that are safe to retry, because the former leader may never respond. */
  noteLeader(leader: ServerId): void {
    if (leader === this.leader) return;
    this.leader = leader;
    for (const [, forward] of this.forwards) {
      const { exactlyOnce, procedure } = forward.write;
      if (forward.leader === leader || !exactlyOnce || procedure.recreates === true) continue;
      this.end(forward);
      this.parts.tryAgainUncertain(forward.write);
    }
  }

  /**
   * Fails the writes that have timed out.
   * @param leader  the server that enforces the deadlines of its writes itself, or 0 if there is none
   */
  expire(nowMs: number, leader: ServerId): void {
    for (const [, forward] of this.forwards) {
      if (forward.leader === leader) continue;
      const { write } = forward;
      if (write.procedure.recreates === true) forward.graceEndsMs ??= nowMs + FORMER_LEADER_GRACE_MS;
      const endMs = Math.min(write.deadlineMs, forward.graceEndsMs ?? write.deadlineMs);
      if (endMs <= nowMs && this.end(forward)) giveUpUncertain(write);
    }
  }

  private unanswered(write: PendingWrite): void {
    if (!write.exactlyOnce) giveUpUncertain(write);
    else this.parts.tryAgainUncertain(write);
  }

  /** Handles the response to a write. `result` is null if the receiver did not lead, and so did nothing. */
  private answered(write: PendingWrite, result: Uint8Array | null): void {
    if (result === null) this.parts.tryAgain(write);
    else if (!write.uncertain || isDefiniteOutcome(write, statusOfReply(result))) answer(write, result);
    else giveUp(write);
  }

  /** Stops tracking a write. Returns false if it has already timed out or been retried. */
  private end(forward: Forward): boolean {
    if (this.forwards.delete(forward.number) === undefined) return false;
    this.commandBytes -= forward.write.command.length;
    return true;
  }
}
