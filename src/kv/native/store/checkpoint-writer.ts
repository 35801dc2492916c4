import { type StoreHistory, type StoreOrigin, storeSessionCodec } from "../../gen/store.ts";
import { fromLatin1, toLatin1 } from "../../protocol/model/latin1.ts";
import { StoreDamagedError } from "./format/errors.ts";
import { type MetaItem, metaItemCodec } from "./format/meta-item.ts";
import type { Gaps } from "./format/record-chain.ts";
import { checksumOf, revisionOf, seal } from "./format/record-codec.ts";
import type { CheckpointContent, CheckpointWrites, RecordStore } from "./format/record-store.ts";
import type { SealedSessions, SessionSum } from "./format/session-sum.ts";
import type { StoreHash } from "./format/store-hash.ts";
import type { RecentRecords } from "./recent-records.ts";
import type { RecoveredStore } from "./recover-store.ts";

/** How far the replicated log was applied, for the checkpoint to remember. */
export interface CheckpointPosition {
  /** Which log that is; 0 when there was no checkpoint yet. */
  readonly logId: number;
  readonly appliedIndex: number;
  readonly appliedTerm: number;
  readonly logTimeMs: number;
}

/** The position of a checkpoint that is to be written. */
export interface DuePosition extends CheckpointPosition {
  /** Resolves when the log is on disk up to there; nothing is written before. If it rejects, the checkpoint fails. */
  readonly logged?: Promise<void> | undefined;
}

/** A session as others see it: opaque bytes under an opaque id. */
export interface SessionChange {
  readonly id: Uint8Array;
  /** null: it is gone. */
  readonly state: Uint8Array | null;
}

/** A revision, and the hash of all records up to there. */
export interface HashedRevision {
  readonly revision: number;
  readonly hash: StoreHash;
}

/** The state that a checkpoint captures. */
export interface StorePoint extends HashedRevision {
  /** The oldest revision that can be read. */
  readonly compacted: number;
  /** The total size of all records. */
  readonly recordBytes: number;
  /** Of the records that no checkpoint has yet. */
  readonly recentXor: number;
}

/** How far history is clean when some records have gone. */
export type Cleaning = Partial<Gaps & Pick<StoreHistory, "cleaned" | "purgedUntil">>;

/** Sessions that are looked at between two turns of the event loop. */
const SLICE_SESSIONS = 4096;

/**
 * What of the store is on disk, and how it gets there: by checkpoints of its own, or by a snapshot of another
 * server, record by record and then all at once. One thing at a time goes to the record store; others wait
 * for their turn.
 */
export class CheckpointWriter {
  private readonly records: RecordStore;
  /** Changes of sessions that no durable checkpoint holds. */
  private readonly unsaved = new Map<string, Uint8Array | null>();
  private readonly savedSessions: SessionSum;
  private savedPoint: HashedRevision;
  private savedMeta: MetaItem;
  private turn: Promise<void> | null = null;
  private isSaving = false;
  private others = 0;

  constructor(records: RecordStore, { revision, hash, sessionSum, meta }: RecoveredStore) {
    this.records = records;
    this.savedPoint = { revision, hash: hash.copy() };
    this.savedMeta = meta;
    this.savedSessions = sessionSum;
  }

  /** Counts writes other than checkpoints: records received or removed. */
  get otherWrites(): number {
    return this.others;
  }

  /** As of the last durable checkpoint. */
  get saved(): HashedRevision {
    return this.savedPoint;
  }

  /** It came from another server. */
  get isForeign(): boolean {
    return this.savedMeta.origin !== null;
  }

  /** What compaction had removed at that point. */
  get history(): StoreHistory {
    return this.savedMeta.history;
  }

  /**
   * @param point  the store as it is now
   * @param recent  its records that are in no checkpoint; the caller drops them when it is done
   * @throws CheckpointError (the promise)
   */
  async save(
    { logged, ...position }: DuePosition,
    point: StorePoint,
    recent: RecentRecords,
    changes: Iterable<SessionChange>,
  ): Promise<void> {
    if (this.isSaving) throw new RangeError("a checkpoint is already in progress");
    for (const { id, state } of changes) this.unsaved.set(toLatin1(id), state);
    const sessions = this.sealedChanges();
    const { firstRevision, sizeBytes } = recent;
    const recordAt = (revision: number): Uint8Array => recent.sealedAt(revision);
    this.isSaving = true;
    try {
      if (logged !== undefined) await logged;
      await this.exclusively(async () => {
        const { revision: lastRevision, compacted, recordBytes, recentXor } = point;
        const count = this.counted(lastRevision - firstRevision + 1, recentXor);
        const history = { ...this.history, compacted, recordBytes, ...count };
        const meta = this.metaItem(position, point, history, this.savedSessions.after(sessions), null);
        const writes = { firstRevision, lastRevision, recordBytes: sizeBytes, recordAt, sessions };
        await this.records.commit({ ...writes, meta: seal(metaItemCodec, meta) });
        this.hasSaved(point, meta, sessions);
      });
    } finally {
      this.isSaving = false;
    }
  }

  /** The last durable checkpoint's data other than records, read consistently. */
  read(): Promise<CheckpointContent | undefined> {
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

  /**
   * Removes all that was staged and does not count.
   * @throws CheckpointError (the promise)
   */
  unstage(): Promise<void> {
    this.others += 1;
    return this.exclusively(() => this.records.unstage(this.savedPoint.revision));
  }

  /**
   * Removes records that nobody can read. It is durable when this resolves, as a whole or not at all.
   * @param missingUntil  up to here some of them may be gone already
   * @returns their size
   * @throws StoreDamagedError, CheckpointError (the promise)
   */
  clean(revisions: Iterable<number>, missingUntil: number, progress: Cleaning): Promise<number> {
    this.others += 1;
    return this.exclusively(async () => {
      const { history, records } = this;
      const removed: number[] = [];
      let removedXor = 0;
      let removedBytes = 0;
      for (const revision of revisions) {
        const item = records.view(revision);
        if (item === undefined && revision > missingUntil)
          throw new StoreDamagedError(records.path, revision, "the record is missing");
        if (item === undefined) continue;
        removed.push(revision);
        removedXor ^= checksumOf(item);
        removedBytes += item.length;
      }
      const count = this.counted(-removed.length, removedXor);
      const recordBytes = history.recordBytes - removedBytes;
      const meta = { ...this.savedMeta, history: { ...history, ...progress, recordBytes, ...count } };
      const writes = {
        ...noRecordsBehind(this.savedPoint.revision),
        sessions: new Map<string, Uint8Array>(),
      };
      await this.records.commit({ ...writes, removed, meta: seal(metaItemCodec, meta) });
      this.savedMeta = meta;
      return removedBytes;
    });
  }

  /**
   * Commits the staged records atomically, with exactly these sessions; durable when it resolves.
   *
   * @param history  what is missing in it
   * @param pause  lets other things happen
   */
  switchTo(
    position: CheckpointPosition,
    point: HashedRevision,
    history: StoreHistory,
    origin: StoreOrigin,
    sessions: ReadonlyMap<string, Uint8Array>,
    pause: () => Promise<void>,
  ): Promise<void> {
    this.others += 1;
    return this.exclusively(async () => {
      const changes = await this.changesTo(sessions, pause);
      const meta = this.metaItem(position, point, history, this.savedSessions.after(changes), origin);
      const writes = { ...noRecordsBehind(point.revision), sessions: changes };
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

  private hasSaved({ revision, hash }: HashedRevision, meta: MetaItem, sessions: SealedSessions): void {
    this.savedPoint = { revision, hash };
    this.savedMeta = meta;
    this.savedSessions.change(sessions);
    this.unsaved.clear();
  }

  private metaItem(
    position: CheckpointPosition,
    { revision, hash }: HashedRevision,
    history: StoreHistory,
    sessionsSum: number,
    origin: StoreOrigin | null,
  ): MetaItem {
    return { ...position, revision, storeHash: hash.value, sessionsSum, origin, history };
  }

  private sealedChanges(): Map<string, Uint8Array | null> {
    const sealed = new Map<string, Uint8Array | null>();
    for (const [id, state] of this.unsaved) {
      const session = state === null ? null : { id: fromLatin1(id), state };
      sealed.set(id, session === null ? null : seal(storeSessionCodec, session));
    }
    return sealed;
  }

  /** The changes that store `sessions` and delete all other sessions on disk. */
  private async changesTo(
    sessions: ReadonlyMap<string, Uint8Array>,
    pause: () => Promise<void>,
  ): Promise<Map<string, Uint8Array | null>> {
    const changes = new Map<string, Uint8Array | null>(sessions);
    let count = 0;
    for (const id of this.savedSessions.ids()) {
      if (!sessions.has(id)) changes.set(id, null);
      if (++count % SLICE_SESSIONS === 0) await pause();
    }
    return changes;
  }

  /** Nothing else is written meanwhile. */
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

function noRecordsBehind(
  revision: number,
): Pick<CheckpointWrites, "firstRevision" | "lastRevision" | "recordBytes" | "recordAt"> {
  const recordAt = (): Uint8Array => {
    throw new RangeError("there are no records to be written");
  };
  return { firstRevision: revision + 1, lastRevision: revision, recordBytes: 0, recordAt };
}
