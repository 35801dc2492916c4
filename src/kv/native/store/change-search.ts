import { KV_EVENTS_MAX } from "../../gen/kv.ts";
import type { Change } from "../../record-format/change-codec.ts";
import { COLD_BATCH_RECORDS } from "../policy.ts";
import { isLast, modRevisionOf } from "./change.ts";
import { StoreDamagedError } from "./format/errors.ts";
import type { MvccStore } from "./mvcc-store.ts";
import type { SpanRecords } from "./span-changes.ts";

/** Scanning a change costs `COST`, plus 1 for every `COST_BYTES` of data. Visiting a key in the index costs 1. */
const COST = 4;
const COST_BYTES = 1024;

export interface SoughtChanges {
  /** The first revision to scan, which must not be in the middle of a transaction. */
  readonly from: number;
  readonly isSought: (change: Change) => boolean;
  /** The only records that can be sought, if they are known. No other record is read. */
  readonly candidates?: SpanRecords | undefined;
  /**
   * The most bytes of changes to find. The search ends there, or at `limitCount` changes, but never in the
   * middle of a transaction.
   */
  readonly limitBytes: number;
  /** Default: KV_EVENTS_MAX. */
  readonly limitCount?: number;
}

type SearchedStore = Pick<MvccStore, "revision" | "oldestRevision" | "isBetweenHistories" | "changes">;

/** Finds past changes. There may be any number to scan, so the search runs in steps between other work. */
export class ChangeSearch {
  /** The revisions of the matching changes found so far. */
  readonly revisions: number[] = [];
  private readonly store: SearchedStore;
  private readonly sought: SoughtChanges;
  private nextRevision: number;
  private bytes = 0;
  /**
   * The next revision to scan. A step can end inside a transaction, whose changes count only when all of them have been
   * scanned.
   */
  private unscannedRevision: number;
  private foundInTransaction: number[] = [];
  /** The number of candidates that the search has passed. */
  private passedCandidates = 0;

  constructor(store: SearchedStore, sought: SoughtChanges) {
    this.store = store;
    this.sought = sought;
    this.nextRevision = sought.from;
    this.unscannedRevision = sought.from;
  }

  /** The first revision that the result does not cover. It is never inside a transaction. */
  get next(): number {
    return this.nextRevision;
  }

  /** The search has reached the present, has found enough, or was stopped by a compaction. */
  get isDone(): boolean {
    const { revision, oldestRevision, isBetweenHistories } = this.store;
    const { next, revisions, bytes } = this;
    if (next > revision || isBetweenHistories || (oldestRevision > 0 && next <= oldestRevision)) return true;
    if (this.unscannedRevision > next) return false;
    const { limitBytes, limitCount = KV_EVENTS_MAX } = this.sought;
    return revisions.length >= limitCount || bytes >= limitBytes;
  }

  /**
   * Continues the search.
   * @param cost the work budget, which may be exceeded slightly
   * @returns the amount of work done
   * @throws StoreDamagedError
   */
  advance(cost: number): number {
    if (this.hasCandidates) this.store.changes.expect(() => this.nextCandidates());
    let spent = 0;
    while (spent < cost && !this.isDone) {
      spent += this.hasCandidates ? this.readCandidate() : this.scan(cost - spent);
      // While a snapshot is being installed, the store can end inside a transaction.
      if (this.unscannedRevision > this.store.revision) break;
    }
    return spent;
  }

  /** Whether the search is in the part of the history for which it has candidates. */
  private get hasCandidates(): boolean {
    return this.unscannedRevision <= (this.sought.candidates?.lastRevision ?? 0);
  }

  /** Returns the first candidate that has not been read, or the first revision that the candidates do not cover. */
  private nextCandidate(): number {
    const { records, lastRevision } = this.sought.candidates!;
    let record = records[this.passedCandidates];
    while (record !== undefined && record < this.unscannedRevision) record = records[++this.passedCandidates];
    return record ?? lastRevision + 1;
  }

  private nextCandidates(): readonly number[] {
    return this.sought.candidates!.records.slice(
      this.passedCandidates,
      this.passedCandidates + COLD_BATCH_RECORDS,
    );
  }

  /** Skips to the next candidate and reads it. Returns the amount of work done. */
  private readCandidate(): number {
    const candidate = this.nextCandidate();
    if (candidate > this.sought.candidates!.lastRevision) {
      this.unscannedRevision = candidate;
      this.endTransaction();
      return 0;
    }
    const { changes } = this.store;
    const change = changes.at(candidate);
    if (change === undefined) throw new StoreDamagedError(changes.path, candidate, "the record is missing");
    const spent = this.examine(change);
    if (this.nextCandidate() > modRevisionOf(change)) {
      this.unscannedRevision = modRevisionOf(change) + 1;
      this.endTransaction();
    }
    return spent;
  }

  /** Reads consecutive changes, and returns the amount of work done. */
  private scan(cost: number): number {
    let spent = 0;
    this.store.changes.scan(this.unscannedRevision, this.store.revision, (change) => {
      spent += this.examine(change);
      if (isLast(change)) this.endTransaction();
      return spent < cost && !this.isDone;
    });
    return spent;
  }

  /** Keeps the change if it is sought, and returns its cost. */
  private examine(change: Change): number {
    const bytes = change.key.length + change.value.length;
    this.unscannedRevision = change.recordRevision + 1;
    if (this.sought.isSought(change)) {
      this.foundInTransaction.push(change.recordRevision);
      this.bytes += bytes;
    }
    return COST + bytes / COST_BYTES;
  }

  private endTransaction(): void {
    this.nextRevision = this.unscannedRevision;
    if (this.foundInTransaction.length === 0) return;
    for (const revision of this.foundInTransaction) this.revisions.push(revision);
    this.foundInTransaction = [];
  }
}
