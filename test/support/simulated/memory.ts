import { returnFreeMemory } from "../../../src/cli/kv-server/memory-return.ts";
import { MemoryAccount, type MemoryShare } from "../../../src/kv/platform/memory-account.ts";
import type { MemoryPlan } from "../../../src/kv/platform/memory-plan.ts";
import type { Clock } from "../../../src/kv/platform/ports.ts";

const MIB = 1 << 20;
/** The part of the plan's memory for the runtime that is left for garbage. */
const GARBAGE_ROOM_BYTES = 24 * MIB;
/** V8 collects by itself when there is this much garbage. */
const V8_GARBAGE_BYTES = 64 * MIB;
/** Each byte of a message leaves this many bytes of garbage. */
const MESSAGE_COPIES = 3;
const NOISE_BYTES = MIB;
const BURST_STEP_MS = 5;
/** In each step, a burst takes this much more memory if it may, and replaces as much of what it holds. */
const BURST_STEP_BYTES = 2 * MIB;

export interface SimulatedMemoryOptions {
  readonly plan: MemoryPlan;
  readonly clock: Clock;
  readonly random: () => number;
  /** Returns the memory of the keys, leases, sessions, backlog and cached entries. */
  readonly stateBytes: () => number;
  /** Called when the kernel would kill the process. */
  readonly onExceeded: (residentBytes: number) => void;
}

/**
 * The memory of a server's process. Whatever it lets go of is garbage until a collection, and then stays with the
 * allocator until a trim. The server's own rules decide when either happens.
 */
export class SimulatedMemory {
  readonly account: MemoryAccount;
  /** Lasting memory that no estimate explains. */
  unexplainedBytes = 0;
  private readonly options: SimulatedMemoryOptions;
  private readonly requests: MemoryShare;
  private liveBytes = 0;
  private garbageBytes = 0;
  private residentBytes = 0;
  /** The memory of a burst's requests, as the server estimates it, and what each of those bytes really takes. */
  private burst = { heldBytes: 0, costFactor: 1 };

  constructor(options: SimulatedMemoryOptions) {
    const { plan, clock, random } = options;
    this.options = options;
    const account = new MemoryAccount(plan, () => this.settle() + Math.floor(random() * NOISE_BYTES));
    this.account = account;
    this.requests = account.open("requests", () => this.burst.heldBytes);
    const heap = {
      oldBytes: () => this.liveBytes + this.garbageBytes,
      collectAll: () => {
        this.garbageBytes = 0;
      },
      // A simulated server does its work in no time. One that is never idle keeps the most garbage.
      hasBeenIdle: () => false,
    };
    const trim = () => {
      this.residentBytes = heap.oldBytes();
    };
    returnFreeMemory(account, heap, { trim, mayTrimRoutinely: true }, clock);
  }

  /** Adds memory that no estimate explains, until only `roomBytes` are left before memory is short. */
  leaveRoom(roomBytes: number): void {
    this.account.check();
    this.unexplainedBytes += this.account.headroomBytes - roomBytes;
    // Real memory grows gradually, and the checks would have become more frequent meanwhile.
    this.account.stop();
    this.account.start(this.options.clock);
  }

  /** Counts the garbage of a request or a response. */
  handled(messageBytes: number): void {
    this.garbageBytes += MESSAGE_COPIES * messageBytes;
    this.settle();
  }

  /**
   * Starts a crowd of clients with large requests, which take all the memory that the account gives them.
   * @returns a function that makes them leave
   */
  startBurst(costFactor: number): () => void {
    const burst = { heldBytes: this.burst.heldBytes, costFactor };
    this.burst = burst;
    const step = () => {
      if (this.burst !== burst) return;
      this.garbageBytes += Math.min(burst.heldBytes, BURST_STEP_BYTES);
      burst.heldBytes = Math.min(burst.heldBytes + BURST_STEP_BYTES, this.requests.limitBytes);
      this.settle();
      this.options.clock.after(BURST_STEP_MS, step);
    };
    step();
    return () => {
      this.burst = { heldBytes: 0, costFactor };
    };
  }

  /** Follows what the process holds now, and returns its resident memory. */
  private settle(): number {
    const { plan, stateBytes, onExceeded } = this.options;
    const { heldBytes, costFactor } = this.burst;
    const lastingBytes = plan.runtimeBytes - GARBAGE_ROOM_BYTES + stateBytes() + this.unexplainedBytes;
    const liveBytes = lastingBytes + costFactor * heldBytes;
    this.garbageBytes += Math.max(0, this.liveBytes - liveBytes);
    this.liveBytes = liveBytes;
    this.residentBytes = Math.max(this.residentBytes, liveBytes + this.garbageBytes);
    if (this.garbageBytes >= V8_GARBAGE_BYTES) this.garbageBytes = 0;
    if (this.residentBytes > plan.totalBytes) onExceeded(this.residentBytes);
    return this.residentBytes;
  }
}
