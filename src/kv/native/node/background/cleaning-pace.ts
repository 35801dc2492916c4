import type { Clock } from "../../../platform/ports.ts";
import {
  CLEANING_OWED_BYTES_MAX,
  CLEANING_PACE,
  COLD_REMOVAL_MS,
  COLD_REMOVED_RECORDS,
  COLD_REMOVED_RECORDS_MAX,
} from "../../policy.ts";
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
  /** How many records the next step may remove from a cold store. */
  coldRemovals: number = COLD_REMOVED_RECORDS;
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

  /**
   * Updates the measurements of write load and backlog. Call whenever the store may have changed.
   * @param isToBePurged  whether there are tombstones to remove
   */
  poll(isToBePurged: boolean = false): void {
    const { store } = this;
    const { historyBytesEver } = store;
    const removedBytes = historyBytesEver - store.historyBytes;
    const balance = CLEANING_PACE * historyBytesEver - removedBytes;
    const hasWork = store.reclaimer.isToBeCleaned || isToBePurged;
    this.owedBytes = hasWork ? Math.max(0, this.owedBytes + balance - (this.balance ?? balance)) : 0;
    this.balance = balance;
    if (store.revision < this.countedRevision + BUSY_CHANGES) return;
    const nowMs = this.clock.nowMs();
    if (nowMs - this.countedMs <= BUSY_MS) this.busyUntilMs = nowMs + BUSY_MS;
    this.countedRevision = store.revision;
    this.countedMs = nowMs;
  }

  /** Whether history has been added faster than it was removed, for more than a moment. */
  get isBehind(): boolean {
    return this.owedBytes > CLEANING_OWED_BYTES_MAX;
  }

  /** How many records may be removed now, or 0 if the removal has to wait. */
  get allowed(): number {
    const nowMs = this.clock.nowMs();
    if (this.isBehind || nowMs >= this.busyUntilMs || this.isUrgent()) return Number.POSITIVE_INFINITY;
    const earned =
      CLEANING_PACE * (this.store.revision - this.slicedRevision) + (nowMs - this.slicedMs) * FOR_EACH_MS;
    return earned < RECORDS_MIN ? 0 : earned;
  }

  /** Adapts `coldRemovals` to the disk. Larger steps cost less for each record, but checkpoints wait for them. */
  noteStep(tookMs: number): void {
    const fitting = Math.floor(this.coldRemovals * Math.min(2, COLD_REMOVAL_MS / tookMs));
    const most = this.isBehind ? COLD_REMOVED_RECORDS_MAX : COLD_REMOVED_RECORDS;
    this.coldRemovals = Math.max(COLD_REMOVED_RECORDS, Math.min(fitting, most));
  }

  /** Returns how many records may be removed now, and resets that allowance. */
  take(): number {
    const { allowed } = this;
    this.slicedRevision = this.store.revision;
    this.slicedMs = this.clock.nowMs();
    return allowed;
  }
}
