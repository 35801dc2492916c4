import type { Clock } from "../../../platform/ports.ts";
import type { MvccStore } from "../../store/mvcc-store.ts";

/** What is cleaned for each new change: more than one, so that history shrinks. */
const PACE = 1.25;
/** Records in addition, for the time that checkpoints take from cleaning. */
const FOR_EACH_MS = 2;
/** Fewer are not worth a transaction. */
const RECORDS_MIN = 150;
/** The store is busy if it gets this many changes in this time. Otherwise there is time to spare. */
const BUSY_CHANGES = 500;
const BUSY_MS = 500;
/** How far cleaning may fall behind that pace in bytes: new values can be larger than old ones. */
const OWED_BYTES_MAX = 16 << 20;

type Store = Pick<MvccStore, "revision" | "historyBytes" | "historyBytesEver"> & {
  readonly reclaimer: { readonly isToBeCleaned: boolean };
};

/**
 * How fast compacted history is removed. At full speed that takes most of the processor from clients that write,
 * so it goes only a little faster than they do, as long as that is enough.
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

  /** @param isUrgent  writes are refused until cleaning has made room */
  constructor(store: Store, clock: Pick<Clock, "nowMs">, isUrgent: () => boolean) {
    this.store = store;
    this.clock = clock;
    this.isUrgent = isUrgent;
  }

  /** To be called when the store may have changed. */
  look(): void {
    const { store } = this;
    const removedBytes = store.historyBytesEver - store.historyBytes;
    const balance = PACE * store.historyBytesEver - removedBytes;
    const { isToBeCleaned } = store.reclaimer;
    this.owedBytes = isToBeCleaned ? Math.max(0, this.owedBytes + balance - (this.balance ?? balance)) : 0;
    this.balance = balance;
    if (store.revision < this.countedRevision + BUSY_CHANGES) return;
    const nowMs = this.clock.nowMs();
    if (nowMs - this.countedMs <= BUSY_MS) this.busyUntilMs = nowMs + BUSY_MS;
    this.countedRevision = store.revision;
    this.countedMs = nowMs;
  }

  /** How many records may be cleaned now; 0: none yet. */
  get allowed(): number {
    const nowMs = this.clock.nowMs();
    if (this.owedBytes > OWED_BYTES_MAX || nowMs >= this.busyUntilMs || this.isUrgent())
      return Number.POSITIVE_INFINITY;
    const earned = PACE * (this.store.revision - this.slicedRevision) + (nowMs - this.slicedMs) * FOR_EACH_MS;
    return earned < RECORDS_MIN ? 0 : earned;
  }

  /** Uses up what is allowed. */
  take(): number {
    const { allowed } = this;
    this.slicedRevision = this.store.revision;
    this.slicedMs = this.clock.nowMs();
    return allowed;
  }
}
