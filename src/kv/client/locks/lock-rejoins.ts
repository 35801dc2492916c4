import { TIMER_MAX_MS } from "../../../base/timer-delay.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { CallQueue } from "../calls/call-queue.ts";
import { reportWait } from "../calls/call-report.ts";
import type { ClientWorld } from "../client-world.ts";

const REJOINED_WAITERS_MAX = 32;

/**
 * Limits the waiters of each lock that are back in its queue after their entries have expired (rule 6.17). Entries
 * expire when a queue needs more renewals than the servers can handle. If all waiters returned, that would never end.
 */
export class LockRejoins {
  private readonly world: ClientWorld;
  private readonly queues = new Map<string, CallQueue>();

  constructor(world: ClientWorld) {
    this.world = world;
  }

  /** Runs `rejoin`, which waits for the lock, once there is room for it. An abort rejects with the signal's reason. */
  async run<Result>(lock: Uint8Array, signal: AbortSignal, rejoin: () => Promise<Result>): Promise<Result> {
    const { world } = this;
    const name = toLatin1(lock);
    const queue = this.queues.get(name) ?? new CallQueue(world, REJOINED_WAITERS_MAX);
    this.queues.set(name, queue);
    const waitForRoom = async (): Promise<void> => {
      if (!(await queue.wait(0, TIMER_MAX_MS, signal, () => world.nowMs()))) throw signal.reason;
    };
    if (!queue.tryAdmit(0)) await reportWait(world, waitForRoom);
    try {
      return await rejoin();
    } finally {
      queue.release(0);
      if (queue.admitted.isIdle) this.queues.delete(name);
    }
  }
}
