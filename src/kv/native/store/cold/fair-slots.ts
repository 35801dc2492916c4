import { RoundRobinQueue } from "../../../protocol/model/round-robin-queue.ts";

export interface SlotLimits<Owner> {
  readonly total: number;
  /** Returns how many slots an owner may hold now. */
  readonly limitFor: (owner: Owner) => number;
  /** The owner that gets a free slot before all others. */
  readonly preferred?: Owner;
}

/** A semaphore whose waiting owners take turns. */
export class FairSlots<Owner> {
  private readonly limits: SlotLimits<Owner>;
  private readonly preferredQueue = new RoundRobinQueue<Owner, () => void>();
  private readonly queue = new RoundRobinQueue<Owner, () => void>();
  private readonly held = new Map<Owner, number>();
  private used = 0;

  constructor(limits: SlotLimits<Owner>) {
    this.limits = limits;
  }

  /** Whether any other owner holds a slot. */
  isSharedBy(owner: Owner): boolean {
    return this.used > this.heldBy(owner);
  }

  /** Takes a slot if that needs no wait, and returns whether it did. */
  tryToTake(owner: Owner): boolean {
    if (!this.hasRoomFor(owner)) return false;
    this.held.set(owner, this.heldBy(owner) + 1);
    this.used += 1;
    return true;
  }

  /** Resolves when the owner holds one more slot. */
  take(owner: Owner): Promise<void> {
    if (this.tryToTake(owner)) return Promise.resolve();
    const queue = owner === this.limits.preferred ? this.preferredQueue : this.queue;
    return new Promise((resolve) => queue.add(owner, resolve));
  }

  release(owner: Owner): void {
    const left = this.heldBy(owner) - 1;
    if (left === 0) this.held.delete(owner);
    else this.held.set(owner, left);
    this.used -= 1;
    for (const queue of [this.preferredQueue, this.queue]) {
      for (const resolve of queue.takeWhile((next) => this.tryToTake(next))) {
        resolve();
        if (this.used === this.limits.total) return;
      }
    }
  }

  private heldBy(owner: Owner): number {
    return this.held.get(owner) ?? 0;
  }

  private hasRoomFor(owner: Owner): boolean {
    return this.used < this.limits.total && this.heldBy(owner) < this.limits.limitFor(owner);
  }
}
