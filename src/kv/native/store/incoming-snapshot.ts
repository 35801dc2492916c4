import { type StoreOrigin, storeStateItemCodec } from "../../gen/store.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { changeCodec } from "../../record-format/change-codec.ts";
import {
  knowsDeletions,
  type MissingHistory,
  NOTHING_MISSING,
  RecordChain,
} from "../../record-format/record-chain.ts";
import { checksumOf, revisionOf, SealError, unseal } from "../../record-format/record-codec.ts";
import type { CheckpointPosition, CheckpointWriter } from "./checkpoint-writer.ts";
import { SnapshotError } from "./format/errors.ts";
import type { RecordStore } from "./format/record-store.ts";
import type { SnapshotPosition } from "./outgoing-snapshot.ts";
import type { RecentRecords } from "./recent-records.ts";

/** Limits how many records left by an interrupted transfer are verified in one turn of the event loop. */
const SLICE_RECORDS = 1000;
const SLICE_BYTES = 1 << 20;

/**
 * A snapshot being received from another server (`idl/store.x`). Its records are staged on disk after the
 * committed ones, and survive interruptions and restarts. The transfer can resume from any server, since all
 * have the same records. Nothing takes effect before `switchTo`, which may be called only once the record
 * hash and the sum of the state items match the sender's.
 */
export class IncomingSnapshot {
  private readonly records: RecordStore;
  private readonly checkpoints: CheckpointWriter;
  private readonly missing: MissingHistory;
  private compacted: number;
  private purgedUntil: number;
  private hasRoomForGaps = false;
  /** Tracks the last revision and the hash of the records received so far. */
  private chain: RecordChain;
  /** Whether records from an earlier, interrupted transfer have been reused. */
  private hasLeftovers = false;
  private trustsLeftovers = true;
  private readonly stateItems = new Map<string, Uint8Array>();
  private stateItemsSum = 0;

  constructor(
    records: RecordStore,
    checkpoints: CheckpointWriter,
    missing: MissingHistory = NOTHING_MISSING,
  ) {
    this.records = records;
    this.checkpoints = checkpoints;
    this.missing = missing;
    this.compacted = missing.compacted;
    this.purgedUntil = missing.purgedUntil;
    this.chain = this.fromCheckpoint();
  }

  /** The first revision that has not been received yet. */
  get nextRevision(): number {
    return this.chain.revision + 1;
  }

  /**
   * Resumes the transfer from a different snapshot. `other` describes what compaction has removed from it.
   * @returns false if the records received so far cannot be reused
   */
  goOnWith(other: MissingHistory): boolean {
    const { gapsUntil, compacted } = other;
    const { missing, chain } = this;
    const hasDeletions = knowsDeletions(missing, chain.revision, other);
    const hasRecords = gapsUntil === missing.gapsUntil || !(chain.isInGaps || gapsUntil > chain.revision);
    // Do not resume from a snapshot that is less compacted than the part received so far. A transaction's outcome can
    // depend on the compacted revision, so the store must end up with that of the installed snapshot.
    const isEarlier = compacted < this.compacted;
    if (!hasDeletions || !hasRecords || isEarlier) return false;
    this.compacted = compacted;
    this.purgedUntil = Math.max(this.purgedUntil, other.purgedUntil);
    return true;
  }

  get stateItemCount(): number {
    return this.stateItems.size;
  }

  /** Whether this server's own checkpoint is now ahead of the records received so far. */
  get isOvertaken(): boolean {
    return this.checkpoints.saved.revision > this.chain.revision;
  }

  /**
   * Reuses a batch of the records that an interrupted transfer left on disk. Returns false when no usable ones remain.
   */
  takeLeftovers(lastRevision: number): boolean {
    // Do not reuse an interrupted transfer's records within compacted history. Revisions may be absent there, so a lost
    // record would go unnoticed.
    if (!this.trustsLeftovers || this.chain.isInGaps) return false;
    const before = this.chain.revision;
    const last = Math.min(lastRevision, before + SLICE_RECORDS);
    let bytes = 0;
    this.records.scan(before + 1, last, (revision, item) => {
      if (problemOf(item, revision) !== null || !this.chain.add(revision, checksumOf(item))) return false;
      bytes += item.length;
      return bytes < SLICE_BYTES;
    });
    if (this.chain.revision > before) this.hasLeftovers = true;
    return this.chain.revision > before;
  }

  /**
   * Verifies the next records of the snapshot, and resolves when they are on disk.
   * @throws SnapshotError if they are damaged or out of sequence
   * @throws CheckpointError if they cannot be written, in which case they must be fetched again
   */
  async addRecords(items: readonly Uint8Array[]): Promise<void> {
    const { revision, hash } = this.chain;
    const chain = new RecordChain(this.missing, revision, hash);
    for (const item of items) {
      const expected = chain.revision + 1;
      const problem = problemOf(item, null);
      if (problem !== null) throw new SnapshotError(`the record of revision ${expected} ${problem}`);
      if (!chain.add(revisionOf(item), checksumOf(item)))
        throw new SnapshotError(
          `expected the record of revision ${expected}, but received revision ${revisionOf(item)}`,
        );
    }
    // Before writing compacted history, delete the records of earlier transfers. They might come from a different
    // history, and would fill in revisions that must be absent.
    if (this.chain.isInGaps && !this.hasRoomForGaps) await this.checkpoints.unstage();
    this.hasRoomForGaps = true;
    await this.checkpoints.stage(items);
    this.chain = chain;
  }

  /**
   * Adds a batch of the snapshot's state items (sessions, leases, permissions and so on), in any order. They
   * stay in memory until the snapshot is installed.
   * @returns each state item's id in latin1, and its opaque state
   * @throws SnapshotError
   */
  addStateItems(items: readonly Uint8Array[]): [id: string, state: Uint8Array][] {
    return items.map((item) => {
      const { id, state } = unsealed(() => unseal(storeStateItemCodec, item));
      const name = toLatin1(id);
      if (this.stateItems.has(name)) throw new SnapshotError("a session appears twice");
      this.stateItems.set(name, item);
      this.stateItemsSum += checksumOf(item);
      return [name, state];
    });
  }

  /** Discards the state items received so far, because the transfer may continue from a different checkpoint. */
  dropStateItems(): void {
    this.stateItems.clear();
    this.stateItemsSum = 0;
  }

  /**
   * Checks the received records against the sender's revision and hash. Call it after the last record.
   * @returns false if records reused from an earlier transfer may have caused a mismatch. The records must then be
   *   fetched again.
   * @throws SnapshotError for any other mismatch
   */
  verifyRecords(position: SnapshotPosition): boolean {
    if (this.hasRecordsOf(position)) return true;
    if (!this.hasLeftovers)
      throw new SnapshotError(
        "its records, combined with this server's records, do not match its hash: one of the two servers is damaged",
      );
    this.chain = this.fromCheckpoint();
    this.hasLeftovers = false;
    this.trustsLeftovers = false;
    return false;
  }

  /**
   * Checks the received state items against the sender's count and checksum. Call it after the last state item.
   * @throws SnapshotError
   */
  verifyStateItems(position: SnapshotPosition): void {
    if (!this.hasStateItemsOf(position)) throw new SnapshotError("its sessions do not match its checkpoint");
  }

  /** Whether everything has been received, and matches the sender's hash and checksum. */
  matches(position: SnapshotPosition): boolean {
    return this.hasRecordsOf(position) && this.hasStateItemsOf(position);
  }

  /**
   * Stages this server's uncheckpointed records that may have been compacted out of the snapshot. The key index refers
   * to them, and cleaning finds a superseded record only through its successor. Rejects with CheckpointError.
   */
  async stageLocalRecords(recent: RecentRecords, lastRevision: number): Promise<void> {
    const { firstRevision } = recent;
    const length = Math.min(lastRevision, this.missing.gapsUntil) - firstRevision + 1;
    if (length > 0)
      await this.checkpoints.stage(Array.from({ length }, (_, at) => recent.sealedAt(firstRevision + at)));
  }

  /**
   * Switches the store on disk to the verified snapshot, atomically and durably. `MvccStore.catchUp` then updates the
   * state in memory. Rejects with CheckpointError.
   */
  switchTo(position: CheckpointPosition, origin: StoreOrigin, pause: () => Promise<void>): Promise<void> {
    const { revision, hash } = this.chain;
    const own = this.checkpoints.history;
    const compacted = Math.max(own.compacted, this.compacted);
    const { compacted: _, ...gaps } = this.missing;
    const missing = gaps.gapsUntil > own.gapsUntil ? gaps : {};
    // Keep the higher purge revision, because this server may have purged more tombstones than the snapshot's sender.
    const purgedUntil = Math.max(own.purgedUntil, this.purgedUntil);
    const history = { ...own, ...missing, compacted, purgedUntil, records: 0, recordsXor: 0 };
    return this.checkpoints.switchTo(
      position,
      { revision, hash: hash.copy() },
      history,
      origin,
      this.stateItems,
      pause,
    );
  }

  private hasRecordsOf({ revision, storeHash }: SnapshotPosition): boolean {
    return this.chain.revision === revision && this.chain.hash.value === storeHash;
  }

  private hasStateItemsOf({ stateItems, stateItemsSum }: SnapshotPosition): boolean {
    return this.stateItems.size === stateItems && this.stateItemsSum === stateItemsSum;
  }

  private fromCheckpoint(): RecordChain {
    const { revision, hash } = this.checkpoints.saved;
    return new RecordChain(this.missing, revision, hash);
  }
}

/** Describes what is wrong with a record, or returns null if it is valid. A null `revision` accepts any revision. */
function problemOf(item: Uint8Array, revision: number | null): string | null {
  try {
    const record = unseal(changeCodec, item);
    return revision === null || record.recordRevision === revision
      ? null
      : `contains revision ${record.recordRevision}`;
  } catch (error) {
    if (error instanceof SealError) return `is damaged: ${error.message}`;
    throw error;
  }
}

function unsealed<T>(unsealIt: () => T): T {
  try {
    return unsealIt();
  } catch (error) {
    if (error instanceof SealError) throw new SnapshotError(`a session is damaged: ${error.message}`);
    throw error;
  }
}
