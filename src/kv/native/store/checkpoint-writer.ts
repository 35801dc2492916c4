import { type StoreHistory, type StoreOrigin, storeStateItemCodec } from "../../gen/store.ts";
import { violated } from "../../platform/invariant.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { mayBeLeap } from "../../record-format/leap.ts";
import type { Gaps } from "../../record-format/record-chain.ts";
import { revisionOf, seal } from "../../record-format/record-codec.ts";
import type { HashedRevision } from "../../record-format/store-hash.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { type MetaItem, metaItemCodec } from "./format/meta-item.ts";
import type { CheckpointContent, CheckpointWrites, RecordStore } from "./format/record-store.ts";
import type { SealedStateItems, StateItemSum } from "./format/state-item-sum.ts";
import type { RecentRecords } from "./recent-records.ts";
import type { RecoveredStore } from "./recover-store.ts";

/** The position in the Raft log up to which a checkpoint contains the applied entries. */
export interface CheckpointPosition {
  /** The id of the log that the position refers to, or 0 if there is no checkpoint yet. */
  readonly logId: number;
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly logTimeMs: number;
}

/** The position of a checkpoint that is to be written. */
export interface DuePosition extends CheckpointPosition {
  /** Resolves when the log is durable up to this position. The checkpoint waits for it, and fails if it rejects. */
  readonly logged?: Promise<void> | undefined;
}

/** An update to a state item. The store treats both the id and the state as opaque. */
export interface StateItemChange {
  readonly id: Uint8Array;
  /** The new state, or null if the state item was removed. */
  readonly state: Uint8Array | null;
}

/** The state that a checkpoint captures. */
export interface StorePoint extends HashedRevision {
  /** The oldest revision that can be read. */
  readonly compacted: number;
  /** The total size of all records. */
  readonly recordBytes: number;
  /** The XOR of the checksums of the records that are not yet in a checkpoint. */
  readonly recentXor: number;
}

/** The records that a commit removes, with the XOR of their checksums and their total size. */
export interface Removal {
  readonly removed: readonly number[];
  readonly removedXor: number;
  readonly removedBytes: number;
}

/** The progress markers to update in the checkpoint's metadata when obsolete records are removed. */
export type Cleaning = Partial<Gaps & Pick<StoreHistory, "cleaned" | "purgedUntil">>;

/** The number of state items to process before yielding to the event loop. */
const SLICE_STATE_ITEMS = 4096;

/**
 * Writes to the record store, one operation at a time, and tracks what is durable. Data arrives either as a local
 * checkpoint, or as another server's snapshot, whose records are staged and then committed atomically.
 */
export class CheckpointWriter {
  private readonly records: RecordStore;
  private readonly cold: ColdReads;
  /** The sealed changes of state items that no durable checkpoint holds. */
  private readonly unsaved = new Map<string, Uint8Array | null>();
  private readonly savedStateItems: StateItemSum;
  private savedPoint: HashedRevision;
  private savedMeta: MetaItem;
  private turn: Promise<void> | null = null;
  private isSaving = false;
  private others = 0;

  constructor(records: RecordStore, cold: ColdReads, { revision, hash, stateItemSum, meta }: RecoveredStore) {
    this.records = records;
    this.cold = cold;
    this.savedPoint = { revision, hash: hash.copy() };
    this.savedMeta = meta;
    this.savedStateItems = stateItemSum;
  }

  /** Counts writes other than checkpoints: records received or removed. */
  get otherWrites(): number {
    return this.others;
  }

  /** The revision and hash of the last durable checkpoint. */
  get saved(): HashedRevision {
    return this.savedPoint;
  }

  /** The last log entry that the last durable checkpoint contains. */
  get savedIndex(): number {
    return this.savedMeta.appliedIndex;
  }

  /** Whether the last checkpoint was installed from another server's snapshot. */
  get isForeign(): boolean {
    return this.savedMeta.origin !== null;
  }

  /** The progress of compaction, as of the last durable checkpoint. */
  get history(): StoreHistory {
    return this.savedMeta.history;
  }

  /**
   * Writes a checkpoint. Rejects with CheckpointError if that fails.
   * @param point the store's current state
   * @param recent the records that are not yet in a checkpoint. The caller drops them afterwards.
   */
  async save(
    { logged, ...position }: DuePosition,
    point: StorePoint,
    recent: RecentRecords,
    changes: Iterable<StateItemChange>,
  ): Promise<void> {
    if (this.isSaving) throw new RangeError("a checkpoint is already in progress");
    for (const { id, state } of changes)
      this.unsaved.set(toLatin1(id), state === null ? null : seal(storeStateItemCodec, { id, state }));
    const stateItems = new Map(this.unsaved);
    const { firstRevision, sizeBytes } = recent;
    const recordAt = (revision: number): Uint8Array => recent.sealedAt(revision);
    this.isSaving = true;
    try {
      if (logged !== undefined) await logged;
      await this.exclusively(async () => {
        const { revision: lastRevision, compacted, recordBytes, recentXor } = point;
        this.assertContinues(position.appliedIndex, firstRevision);
        const count = this.counted(lastRevision - firstRevision + 1, recentXor);
        const history = { ...this.history, compacted, recordBytes, ...count };
        const meta = this.metaItem(position, point, history, this.savedStateItems.after(stateItems), null);
        const writes = { firstRevision, lastRevision, recordBytes: sizeBytes, recordAt, stateItems };
        const isCompacting = compacted > this.history.compacted;
        await this.records.commit({ ...writes, isCompacting, meta: seal(metaItemCodec, meta) });
        this.hasSaved(point, meta, stateItems);
      });
    } finally {
      this.isSaving = false;
    }
  }

  private assertContinues(appliedIndex: number, firstRevision: number): void {
    const { savedIndex } = this;
    const savedRevision = this.savedPoint.revision;
    if (appliedIndex < savedIndex)
      violated("a checkpoint is never older than the previous one", { appliedIndex, savedIndex });
    const followsLeap = firstRevision > savedRevision && mayBeLeap(firstRevision);
    if (firstRevision !== savedRevision + 1 && !followsLeap)
      violated("the records of a checkpoint continue the previous one", { firstRevision, savedRevision });
  }

  /** Reads the metadata and state items of the last durable checkpoint, while no write is in progress. */
  async read(): Promise<CheckpointContent | undefined> {
    await this.cold.loadStateItems();
    return this.exclusively(() => this.records.checkpoint());
  }

  /** Writes snapshot records to disk, except those that a local checkpoint already has. */
  stage(items: readonly Uint8Array[]): Promise<void> {
    this.others += 1;
    return this.exclusively(async () => {
      const records = items.map((item) => ({ revision: revisionOf(item), item }));
      const news = records.filter(({ revision }) => revision > this.savedPoint.revision);
      if (news.length > 0) await this.records.stage(news);
    });
  }

  /** Removes all staged snapshot records that were not committed. Rejects with CheckpointError on failure. */
  unstage(): Promise<void> {
    this.others += 1;
    return this.exclusively(() => this.records.unstage(this.savedPoint.revision));
  }

  /** Removes obsolete records, atomically and durably. Rejects with CheckpointError. */
  remove({ removed, removedXor, removedBytes }: Removal, progress: Cleaning): Promise<void> {
    this.others += 1;
    return this.exclusively(async () => {
      const { history } = this;
      const count = this.counted(-removed.length, removedXor);
      const recordBytes = history.recordBytes - removedBytes;
      const meta = { ...this.savedMeta, history: { ...history, ...progress, recordBytes, ...count } };
      const writes = {
        ...noRecordsAfter(this.savedPoint.revision),
        stateItems: new Map<string, Uint8Array>(),
      };
      await this.records.commit({ ...writes, removed, meta: seal(metaItemCodec, meta) });
      this.savedMeta = meta;
    });
  }

  /**
   * Commits the staged records and replaces all state items, atomically and durably.
   * @param history describes what compaction has removed from the new state
   * @param pause yields to other work
   */
  switchTo(
    position: CheckpointPosition,
    point: HashedRevision,
    history: StoreHistory,
    origin: StoreOrigin,
    stateItems: ReadonlyMap<string, Uint8Array>,
    pause: () => Promise<void>,
  ): Promise<void> {
    this.others += 1;
    return this.exclusively(async () => {
      const changes = await this.changesTo(stateItems, pause);
      const meta = this.metaItem(position, point, history, this.savedStateItems.after(changes), origin);
      const writes = { ...noRecordsAfter(point.revision), stateItems: changes };
      await this.records.commit({ ...writes, meta: seal(metaItemCodec, meta) });
      this.hasSaved(point, meta, changes);
    });
  }

  /**
   * The record count after adding `more`, which may be negative. After a snapshot it is unknown until the
   * next start.
   */
  private counted(more: number, checksumsXor: number): Pick<StoreHistory, "records" | "recordsXor"> {
    const { records, recordsXor } = this.history;
    if (records === 0 && this.savedPoint.revision > 0) return { records, recordsXor };
    return { records: records + more, recordsXor: (recordsXor ^ checksumsXor) >>> 0 };
  }

  private hasSaved({ revision, hash }: HashedRevision, meta: MetaItem, stateItems: SealedStateItems): void {
    this.savedPoint = { revision, hash };
    this.savedMeta = meta;
    this.savedStateItems.change(stateItems);
    this.unsaved.clear();
  }

  private metaItem(
    position: CheckpointPosition,
    { revision, hash }: HashedRevision,
    history: StoreHistory,
    stateItemsSum: number,
    origin: StoreOrigin | null,
  ): MetaItem {
    return { ...position, revision, storeHash: hash.value, stateItemsSum, origin, history };
  }

  /** The changes that store `stateItems` and delete all other state items on disk. */
  private async changesTo(
    stateItems: ReadonlyMap<string, Uint8Array>,
    pause: () => Promise<void>,
  ): Promise<Map<string, Uint8Array | null>> {
    const changes = new Map<string, Uint8Array | null>(stateItems);
    let count = 0;
    for (const id of this.savedStateItems.ids()) {
      if (!stateItems.has(id)) changes.set(id, null);
      if (++count % SLICE_STATE_ITEMS === 0) await pause();
    }
    return changes;
  }

  /** Runs `work` after all earlier operations on the record store have ended, and before any later operation starts. */
  exclusively<T>(work: () => Promise<T>): Promise<T> {
    const done = this.turn === null ? work() : this.turn.then(work);
    const ended = (): void => {
      if (this.turn === turn) this.turn = null;
    };
    const turn: Promise<void> = done.then(ended, ended);
    this.turn = turn;
    return done;
  }
}

function noRecordsAfter(
  revision: number,
): Pick<CheckpointWrites, "firstRevision" | "lastRevision" | "recordBytes" | "recordAt"> {
  const recordAt = (): Uint8Array => {
    throw new RangeError("there are no records to be written");
  };
  return { firstRevision: revision + 1, lastRevision: revision, recordBytes: 0, recordAt };
}
