import type { Clock } from "../../../platform/ports.ts";
import { CLEANING_OWED_BYTES_MAX, CLEANING_PACE } from "../../policy.ts";
import type { MvccStore } from "../../store/mvcc-store.ts";

/** Extra records to remove per millisecond, which make up for the time when checkpoints block the removal. */
const FOR_EACH_MS = 2;
/** The smallest number of records whose removal is worth a database transaction. */
const RECORDS_MIN = 150;
/** The removal of compacted history is throttled only while the store gets this many changes within `BUSY_MS`. */
const BUSY_CHANGES = 500;
const BUSY_MS = 500;

type Store = Pick<MvccStore, "revision" | "historyBytes" | "historyBytesEver"> & {
  readonly reclaimer: { readonly isToBeCleaned: boolean };
};

/**
 * Limits the rate at which compacted history is removed from disk. At full speed the removal would take most of the CPU
 * time from writes, so it runs only a little faster than they do, as long as that is enough.
 */
export class CleaningPace {
  private readonly store: Store;
  private readonly clock: Pick<Clock, "nowMs">;
  private readonly isUrgent: () => boolean;
  private countedRevision = 0;
  private countedMs = Number.NEGATIVE_INFINITY;
  private busyUntilMs = Number.NEGATIVE_INFINITY;
  private slicedRevision = 0;
  private slicedMs = Number.NEGATIVE_INFINITY;
  private owedBytes = 0;
  private balance: number | undefined;

  /** @param isUrgent  whether writes are being refused until space is freed */
  constructor(store: Store, clock: Pick<Clock, "nowMs">, isUrgent: () => boolean) {
    this.store = store;
    this.clock = clock;
    this.isUrgent = isUrgent;
  }

  /** Updates the measurements of write load and backlog. Call whenever the store may have changed. */
  poll(): void {
    const { store } = this;
    const { historyBytesEver } = store;
    const removedBytes = historyBytesEver - store.historyBytes;
    const balance = CLEANING_PACE * historyBytesEver - removedBytes;
    const { isToBeCleaned } = store.reclaimer;
    this.owedBytes = isToBeCleaned ? Math.max(0, this.owedBytes + balance - (this.balance ?? balance)) : 0;
    this.balance = balance;
    if (store.revision < this.countedRevision + BUSY_CHANGES) return;
    const nowMs = this.clock.nowMs();
    if (nowMs - this.countedMs <= BUSY_MS) this.busyUntilMs = nowMs + BUSY_MS;
    this.countedRevision = store.revision;
    this.countedMs = nowMs;
  }

  /** How many records may be removed now, or 0 if the removal has to wait. */
  get allowed(): number {
    const nowMs = this.clock.nowMs();
    if (this.owedBytes > CLEANING_OWED_BYTES_MAX || nowMs >= this.busyUntilMs || this.isUrgent())
      return Number.POSITIVE_INFINITY;
    const earned =
      CLEANING_PACE * (this.store.revision - this.slicedRevision) + (nowMs - this.slicedMs) * FOR_EACH_MS;
    return earned < RECORDS_MIN ? 0 : earned;
  }

  /** Returns how many records may be removed now, and resets that allowance. */
  take(): number {
    const { allowed } = this;
    this.slicedRevision = this.store.revision;
    this.slicedMs = this.clock.nowMs();
    return allowed;
  }
}
