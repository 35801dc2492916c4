import { violated } from "./invariant.ts";
import { type MemoryPlan, Rank, SHARES, type ShareName } from "./memory-plan.ts";
import type { Clock } from "./ports.ts";

/** A server's memory is assumed to grow no faster than this. It is measured again before it could reach its limit. */
const GROWTH_BYTES_PER_MS = 2 << 20;
const CHECK_MIN_MS = 10;
const CHECK_MAX_MS = 1_000;

/** The part of a server's memory that one kind of use gets. */
export interface MemoryShare {
  /** The memory that the share can always use. */
  readonly guaranteedBytes: number;
  /**
   * The memory that the share may use now, which is at least its guarantee. It can fall below the share's use. Reading
   * it asks every share for its use, so the path of a request compares with `guaranteedBytes` first.
   */
  readonly limitBytes: number;
}

/** A share without a limit, for a component that runs outside a server. */
export const UNLIMITED_SHARE: MemoryShare = {
  guaranteedBytes: Number.POSITIVE_INFINITY,
  limitBytes: Number.POSITIVE_INFINITY,
};

interface Holder {
  readonly rank: Rank;
  guaranteedBytes: number;
  readonly usedBytes: () => number;
  readonly unallocatedBytes: (() => number) | undefined;
  readonly stopsAt: "short" | "exhausted" | "never";
}

/**
 * The one account for a server's memory. Each user of memory reports an estimate of what it holds, and asks how
 * much it may hold. The account also measures the process, and charges whatever the estimates have missed.
 */
export class MemoryAccount {
  /** The division of the current limit. Only `replan` changes it. */
  plan: MemoryPlan;
  /** The process's memory without mapped files, as of the last check. */
  measuredBytes = 0;
  /** The memory that counts towards the limit and cannot be dropped: `measuredBytes`, and any socket buffers. */
  chargedBytes = 0;
  /** The memory that is in use, or may be allocated at any time, as of the last check. It decides what fits. */
  usedBytes = 0;
  /** The number of requests that were refused because the memory was short. */
  refusals = 0;
  /** Called in each check, before its figures take effect. Returns whether it has returned memory to the system. */
  returnMemory: () => boolean = () => false;
  /**
   * Set if the allocator keeps freed memory, which the measurement would count as used. It returns the memory that the
   * runtime knows to be in use.
   */
  measureRuntime: (() => number) | undefined;
  private readonly measure: () => number;
  private readonly measureSockets: () => number;
  private readonly holders = new Map<ShareName, Holder>();
  private readonly listeners: (() => void)[] = [];
  /** The measured memory that no estimate explains: garbage, fragmentation, socket buffers, and errors of the estimates. */
  private missedBytes = 0;
  private cancelCheck: (() => void) | undefined;

  /**
   * @param measure  returns the process's memory without mapped files
   * @param measureSockets  returns the kernel's socket buffers that count towards the limit
   */
  constructor(plan: MemoryPlan, measure: () => number, measureSockets: () => number = () => 0) {
    assertFits(plan);
    this.plan = plan;
    this.measure = measure;
    this.measureSockets = measureSockets;
  }

  /** How much more memory may be used until it is short. */
  get headroomBytes(): number {
    return this.plan.shortBytes - this.usedBytes;
  }

  /** Whether the memory is so near the limit that no share grows beyond its guarantee. */
  get isShort(): boolean {
    return this.headroomBytes <= 0;
  }

  get isExhausted(): boolean {
    return this.usedBytes >= this.plan.exhaustedBytes;
  }

  /** The common memory that no share uses. It is negative if the account is overdrawn. */
  get freeBytes(): number {
    return this.roomAt(Rank.PASSING, undefined);
  }

  /**
   * Opens a share, in place of an earlier one with that name.
   * @param usedBytes  returns the share's use. It must be cheap, and must not ask for any share's limit.
   * @param unallocatedBytes  returns the part of that use which the measurement cannot show, because it is allocated on demand
   */
  open(name: ShareName, usedBytes: () => number, unallocatedBytes?: () => number): MemoryShare {
    const guaranteedBytes = this.plan.guaranteedBytes[name];
    const { rank, stopsAt = "short" } = SHARES[name];
    const holder: Holder = { rank, guaranteedBytes, usedBytes, unallocatedBytes, stopsAt };
    this.holders.set(name, holder);
    const limitBytes = (): number => this.limitOf(holder);
    return {
      get guaranteedBytes() {
        return holder.guaranteedBytes;
      },
      get limitBytes() {
        return limitBytes();
      },
    };
  }

  /** Applies the plan for another limit. */
  replan(plan: MemoryPlan): void {
    assertFits(plan);
    this.plan = plan;
    for (const [name, holder] of this.holders) holder.guaranteedBytes = plan.guaranteedBytes[name];
    this.check();
  }

  /** Calls `listener` after each check, so that the owner of a share can free memory or start work that has waited. */
  onCheck(listener: () => void): void {
    this.listeners.push(listener);
  }

  /** Checks the memory until `stop` is called: rarely while there is much room, and often near the limit. */
  start(clock: Pick<Clock, "after">): void {
    this.check();
    const roomBytes = this.plan.shortBytes - Math.max(this.usedBytes, this.chargedBytes);
    const delayMs = Math.min(Math.max(roomBytes / GROWTH_BYTES_PER_MS, CHECK_MIN_MS), CHECK_MAX_MS);
    this.cancelCheck = clock.after(Math.floor(delayMs), () => this.start(clock));
  }

  stop(): void {
    this.cancelCheck?.();
  }

  /** Measures the process, and updates the limits. */
  check(): void {
    this.measureProcess();
    if (this.returnMemory()) this.measureProcess();
    for (const listener of this.listeners) listener();
  }

  private measureProcess(): void {
    let explainedBytes = this.plan.runtimeBytes;
    let unallocatedBytes = 0;
    let clientBytes = 0;
    for (const holder of this.holders.values()) {
      const usedBytes = holder.usedBytes();
      // Estimates can be fractions, whose sum need not return to exactly 0.
      if (!(usedBytes > -1))
        violated("a share frees no more memory than it has taken", { rank: holder.rank, usedBytes });
      explainedBytes += usedBytes;
      unallocatedBytes += holder.unallocatedBytes?.() ?? 0;
      if (holder.rank === Rank.LASTING) clientBytes += usedBytes;
    }
    this.measuredBytes = this.measure();
    this.chargedBytes = this.measuredBytes + this.measureSockets();
    this.missedBytes = Math.max(0, this.chargedBytes + unallocatedBytes - explainedBytes);
    // The runtime does not know the memory of connections.
    const keptBytes = this.measureRuntime ? this.measuredBytes - this.measureRuntime() - clientBytes : 0;
    this.usedBytes = this.chargedBytes + unallocatedBytes - Math.max(0, keptBytes);
  }

  private limitOf(holder: Holder): number {
    const { rank, guaranteedBytes, stopsAt } = holder;
    const plannedBytes = guaranteedBytes + this.roomAt(rank, holder);
    const isStopped = stopsAt === "short" ? this.isShort : stopsAt === "exhausted" && this.isExhausted;
    return Math.max(guaranteedBytes, isStopped ? Math.min(plannedBytes, holder.usedBytes()) : plannedBytes);
  }

  /**
   * Returns the common memory that the shares up to a rank leave. Missed memory is charged only to work that can wait.
   * It is mostly garbage, which is no reason to disconnect a client or to reject its data.
   */
  private roomAt(rank: Rank, except: Holder | undefined): number {
    let roomBytes = this.plan.commonBytes - (rank > Rank.LASTING ? this.missedBytes : 0);
    for (const holder of this.holders.values()) {
      if (holder !== except && holder.rank <= rank)
        roomBytes -= Math.max(0, holder.usedBytes() - holder.guaranteedBytes);
    }
    return roomBytes;
  }
}

/** A server that is too small for the guarantees has no common memory, and is exempt. */
function assertFits(plan: MemoryPlan): void {
  const { totalBytes, runtimeBytes, replicationBytes, pageCacheBytes, commonBytes } = plan;
  const guaranteedBytes = Object.values(plan.guaranteedBytes).reduce((sum, bytes) => sum + bytes, 0);
  const plannedBytes = runtimeBytes + replicationBytes + pageCacheBytes + guaranteedBytes + commonBytes;
  if (commonBytes > 0 && plannedBytes > totalBytes)
    violated("all shares together fit the memory", { plannedBytes, totalBytes });
}
