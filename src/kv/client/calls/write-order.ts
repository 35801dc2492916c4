import type { Deadline } from "../../platform/deadline.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { throwIfAborted } from "../arguments/read-arguments.ts";
import type { ClientWorld } from "../client-world.ts";
import { OVERTAKING_FACTOR, QUEUE_SHARE } from "../policy.ts";
import { CallQueue, queueTimeoutError } from "./call-queue.ts";
import { reportWait } from "./call-report.ts";
import { limitsWithin } from "./delivery-limits.ts";

/** The part of `ClientCore` that a waiting write needs. */
interface Client {
  readonly world: ClientWorld;
  deadlineOf(options: KvCallOptions): Deadline;
  runWrite<Result>(write: () => Promise<Result>): Promise<Result>;
}

/** Sends a put or a delete. `limits` replace the caller's timeout and signal. */
export type KeyWrite<Result> = (limits: KvCallOptions) => Promise<Result>;

/** The writes that wait for one key. */
interface Backlog {
  readonly queue: CallQueue;
  /** The durations of the latest two writes from the queue, or 0. */
  durationsMs: readonly [number, number];
}

/**
 * Lets one put or delete of each key run at a time, in the order of the calls (rule 10.2). A write is sent only after
 * the earlier one has ended, so the order does not depend on the connections or servers that they use.
 */
export class WriteOrder {
  private readonly client: Client;
  /** The keys with a running write. A key has a backlog only once a second write has arrived. */
  private readonly backlogs = new Map<string, Backlog | undefined>();

  constructor(client: Client) {
    this.client = client;
  }

  /** Runs `write` after the earlier writes of `key`. The wait counts towards the timeout. */
  run<Result>(key: Uint8Array, limits: KvCallOptions, write: KeyWrite<Result>): Promise<Result> {
    const name = toLatin1(key);
    if (this.backlogs.has(name)) return this.client.runWrite(() => this.runInTurn(name, limits, write));
    this.backlogs.set(name, undefined);
    return this.runNow(name, limits, write);
  }

  private async runNow<Result>(
    name: string,
    limits: KvCallOptions,
    write: KeyWrite<Result>,
  ): Promise<Result> {
    try {
      return await write(limits);
    } finally {
      this.passTurn(name);
    }
  }

  private async runInTurn<Result>(
    name: string,
    limits: KvCallOptions,
    write: KeyWrite<Result>,
  ): Promise<Result> {
    const { world } = this.client;
    const deadline = this.client.deadlineOf(limits);
    const backlog = this.backlogs.get(name) ?? this.createBacklog(name);
    await reportWait(world, () => this.waitForTurn(name, backlog, deadline));
    const beganMs = world.nowMs();
    try {
      return await write(limitsWithin(deadline));
    } finally {
      backlog.durationsMs = [backlog.durationsMs[1], world.nowMs() - beganMs];
      this.passTurn(name);
    }
  }

  /**
   * Under overload, each write gets its turn just before its deadline, and would become uncertain. A write therefore
   * fails unless it has ample time. The shorter of two durations counts, because an outage delays only one write.
   */
  private async waitForTurn(name: string, backlog: Backlog, deadline: Deadline): Promise<void> {
    if (await backlog.queue.wait(0, deadline.leftMs * QUEUE_SHARE, deadline.signal)) {
      if (deadline.leftMs >= Math.min(...backlog.durationsMs) * OVERTAKING_FACTOR) return;
      this.passTurn(name);
    }
    throwIfAborted(deadline);
    throw queueTimeoutError(
      "the write was not sent, because it waited too long behind earlier writes of its key",
      [],
    );
  }

  private passTurn(name: string): void {
    const queue = this.backlogs.get(name)?.queue;
    queue?.release(0);
    if (queue === undefined || queue.admitted.isIdle) this.backlogs.delete(name);
  }

  private createBacklog(name: string): Backlog {
    const backlog: Backlog = { queue: new CallQueue(this.client.world, 1), durationsMs: [0, 0] };
    // The running write takes the only slot.
    backlog.queue.tryAdmit(0);
    this.backlogs.set(name, backlog);
    return backlog;
  }
}
