import { sizeText } from "../../../base/size-text.ts";
import { KvStatus } from "../../gen/kv.ts";
import { refusal } from "../../protocol/refusal.ts";
import { ATTACHED_KEY_MEMORY_BYTES, LEASE_MEMORY_BYTES } from "../policy.ts";
import { TOO_MANY_LEASES } from "../state/lease-writes.ts";
import { LEASES_LIMIT, LOCK_ENTRIES_RESERVE, lockEntriesLimit } from "../state/limits.ts";
import type { StateMachine } from "../state/state-machine.ts";
import type { LimitRefusal } from "./quota.ts";

type LeaseResource = "leases" | "lockEntries" | "memory";

export interface LeaseUsage {
  readonly used: number;
  readonly limit: number;
  /** The number of requests that this server has refused at the limit since it started. */
  readonly refusals: number;
}

export interface LeaseCapacityParts {
  readonly machine: Pick<StateMachine, "leases" | "featureLevel">;
  /** The current memory limit for leases. */
  readonly limitBytes: () => number;
}

/**
 * Decides whether the leader accepts a new lease or lock entry. Every member holds all leases, so servers with
 * equal memory would all run out of it on the same write.
 *
 * The state machine enforces the limits on their number too. Refusing here keeps such requests out of the log.
 *
 * Only the leader enforces the memory limit, so a data directory always opens.
 */
export class LeaseCapacity {
  private readonly parts: LeaseCapacityParts;
  private readonly refusals: Record<LeaseResource, number> = { leases: 0, lockEntries: 0, memory: 0 };

  constructor(parts: LeaseCapacityParts) {
    this.parts = parts;
  }

  /** The number of leases, including those of lock entries. */
  get leases(): LeaseUsage {
    return { used: this.parts.machine.leases.size, limit: LEASES_LIMIT, refusals: this.refusals.leases };
  }

  /** The number of lock holders and waiters. Their limit is the room that other leases leave, or else the reserve. */
  get lockEntries(): LeaseUsage {
    const { machine } = this.parts;
    const { memory } = this;
    const used = machine.leases.lockEntryCount;
    const room = Math.ceil((memory.limit - memory.used) / (LEASE_MEMORY_BYTES + ATTACHED_KEY_MEMORY_BYTES));
    const limit = Math.min(lockEntriesLimit(machine), Math.max(used + room, LOCK_ENTRIES_RESERVE));
    return { used, limit, refusals: this.refusals.lockEntries };
  }

  /** The memory for all leases, in bytes. */
  get memory(): LeaseUsage {
    const used = leaseBytesOf(this.parts.machine.leases);
    return { used, limit: this.parts.limitBytes(), refusals: this.refusals.memory };
  }

  get hasRoomForGrant(): boolean {
    return !isFull(this.leases) && !isFull(this.memory);
  }

  get hasRoomForLock(): boolean {
    return !isFull(this.lockEntries);
  }

  /** Returns and counts the refusal of a new lease. */
  refuseGrant(): LimitRefusal {
    return this.refuse(isFull(this.leases) ? "leases" : "memory");
  }

  /** Returns and counts the refusal of a new lock entry. */
  refuseLock(): LimitRefusal {
    return this.refuse("lockEntries");
  }

  private refuse(resource: LeaseResource): LimitRefusal {
    this.refusals[resource] += 1;
    const { leases, memory } = this;
    if (isFull(leases)) return refusal(KvStatus.KV_BUSY, TOO_MANY_LEASES);
    const taken = `${leases.used} leases use ${sizeText(memory.used)} of ${sizeText(memory.limit)}`;
    const advice = "wait until some expire, delete keys, or give the servers more memory";
    return refusal(
      KvStatus.KV_NO_SPACE,
      `the servers' memory for leases is full: ${taken}; nothing was written, but renewals of leases, reads and deletes still work; ${advice}`,
    );
  }
}

/** Returns the memory that is budgeted for all leases. */
export function leaseBytesOf({ size, keyCount }: StateMachine["leases"]): number {
  return size * LEASE_MEMORY_BYTES + keyCount * ATTACHED_KEY_MEMORY_BYTES;
}

function isFull({ used, limit }: LeaseUsage): boolean {
  return used >= limit;
}
