import { RoundRobinQueue } from "../../../../base/round-robin-queue.ts";

export interface SlotLimits<Owner> {
  readonly total: number;
  /** Returns how many slots an owner may hold now. */
  readonly limitFor: (owner: Owner) => number;
  /** The owners that get a free slot before all others. */
  readonly preferred?: readonly Owner[];
}

interface Waiter {
  readonly count: number;
  readonly resolve: () => void;
}

/**
 * A semaphore whose waiting owners take turns. A request for several slots is granted as soon as one is free, so that
 * smaller requests cannot starve it. The limits can therefore be exceeded by one request.
 */
export class FairSlots<Owner> {
  private readonly limits: SlotLimits<Owner>;
  private readonly preferredQueue = new RoundRobinQueue<Owner, Waiter>();
  private readonly queue = new RoundRobinQueue<Owner, Waiter>();
  private readonly held = new Map<Owner, number>();
  private used = 0;

  constructor(limits: SlotLimits<Owner>) {
    this.limits = limits;
  }

  /** Whether any other owner holds a slot. */
  isSharedBy(owner: Owner): boolean {
    return this.used > this.heldBy(owner);
  }

  hasRoomFor(owner: Owner): boolean {
    return this.used < this.limits.total && this.heldBy(owner) < this.limits.limitFor(owner);
  }

  /** Takes slots if that needs no wait, and returns whether it did. */
  tryToTake(owner: Owner, count: number = 1): boolean {
    if (!this.hasRoomFor(owner)) return false;
    this.held.set(owner, this.heldBy(owner) + count);
    this.used += count;
    return true;
  }

  /** Resolves when the owner holds `count` more slots. */
  take(owner: Owner, count: number = 1): Promise<void> {
    if (this.tryToTake(owner, count)) return Promise.resolve();
    const queue = this.limits.preferred?.includes(owner) ? this.preferredQueue : this.queue;
    return new Promise((resolve) => queue.add(owner, { count, resolve }));
  }

  release(owner: Owner, count: number = 1): void {
    const left = this.heldBy(owner) - count;
    if (left === 0) this.held.delete(owner);
    else this.held.set(owner, left);
    this.used -= count;
    for (const queue of [this.preferredQueue, this.queue]) {
      for (const { resolve } of queue.takeWhile((next, waiter) => this.tryToTake(next, waiter.count))) {
        resolve();
        if (this.used >= this.limits.total) return;
      }
    }
  }

  private heldBy(owner: Owner): number {
    return this.held.get(owner) ?? 0;
  }
}
