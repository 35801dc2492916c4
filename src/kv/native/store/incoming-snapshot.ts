import { type StoreOrigin, storeSessionCodec } from "../../gen/store.ts";
import { toLatin1 } from "../../protocol/model/latin1.ts";
import { changeCodec } from "./change.ts";
import type { CheckpointPosition, CheckpointWriter } from "./checkpoint-writer.ts";
import { SnapshotError } from "./format/errors.ts";
import { knowsDeletions, type MissingHistory, NOTHING_MISSING, RecordChain } from "./format/record-chain.ts";
import { checksumOf, revisionOf, SealError, unseal } from "./format/record-codec.ts";
import type { RecordStore } from "./format/record-store.ts";
import type { SnapshotPosition } from "./outgoing-snapshot.ts";
import type { RecentRecords } from "./recent-records.ts";

/** How much of the remains of an earlier try is checked in one turn of the event loop. */
const SLICE_RECORDS = 1000;
const SLICE_BYTES = 1 << 20;

/**
 * A snapshot being received from another server (`idl/store.x`). Its records are staged on disk after the
 * committed ones, and survive interruptions and restarts. The transfer can resume from any server, since all
 * have the same records. Nothing takes effect before `switchTo`, which may be called only once the record
 * hash and the session sum match the sender's.
 */
export class IncomingSnapshot {
  private readonly records: RecordStore;
  private readonly checkpoints: CheckpointWriter;
  private readonly missing: MissingHistory;
  private compacted: number;
  private purgedUntil: number;
  private hasRoomForGaps = false;
  /** The records that are known. */
  private chain: RecordChain;
  /** Records of an earlier try are among them. */
  private hasLeftovers = false;
  private trustsLeftovers = true;
  private readonly sessions = new Map<string, Uint8Array>();
  private sessionsSum = 0;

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

  /** The first revision that is not known. */
  get nextRevision(): number {
    return this.chain.revision + 1;
  }

  /**
   * Continues with another snapshot, given what compaction has removed from that one.
   * @returns false when the records received so far cannot be reused
   */
  goOnWith(other: MissingHistory): boolean {
    const { gapsUntil, compacted } = other;
    const { missing, chain } = this;
    const hasDeletions = knowsDeletions(missing, chain.revision, other);
    const hasRecords = gapsUntil === missing.gapsUntil || !(chain.isInGaps || gapsUntil > chain.revision);
    // A transaction's outcome can depend on how far history was compacted, so that must be as of the end of
    // the snapshot.
    const isEarlier = compacted < this.compacted;
    if (!hasDeletions || !hasRecords || isEarlier) return false;
    this.compacted = compacted;
    this.purgedUntil = Math.max(this.purgedUntil, other.purgedUntil);
    return true;
  }

  get sessionCount(): number {
    return this.sessions.size;
  }

  /** A checkpoint of this server has overtaken what came of the snapshot. */
  get isOvertaken(): boolean {
    return this.checkpoints.saved.revision > this.chain.revision;
  }

  /** Adopts some records left by an earlier attempt. Returns false when no usable ones remain. */
  takeLeftovers(lastRevision: number): boolean {
    // Where gaps are allowed, leftovers cannot be checked for completeness.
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
   * The next records. They are on disk when it resolves.
   * @throws SnapshotError when they are not the expected ones, or damaged
   * @throws CheckpointError when they cannot be written; they are to come again then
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
    // Otherwise leftovers of an earlier attempt, even from a lost history, would fill the gaps.
    if (this.chain.isInGaps && !this.hasRoomForGaps) await this.checkpoints.unstage();
    this.hasRoomForGaps = true;
    await this.checkpoints.stage(items);
    this.chain = chain;
  }

  /**
   * Some of the sessions, in any order. They are kept in memory.
   * @returns the opaque states, by id in latin1
   * @throws SnapshotError
   */
  addSessions(items: readonly Uint8Array[]): [id: string, state: Uint8Array][] {
    return items.map((item) => {
      const { id, state } = unsealed(() => unseal(storeSessionCodec, item));
      const name = toLatin1(id);
      if (this.sessions.has(name)) throw new SnapshotError("a session appears twice");
      this.sessions.set(name, item);
      this.sessionsSum += checksumOf(item);
      return [name, state];
    });
  }

  /** Begins again with the sessions, which are those of another checkpoint. */
  dropSessions(): void {
    this.sessions.clear();
    this.sessionsSum = 0;
  }

  /**
   * All records have come; are they what the other server has?
   *
   * @returns false when those of an earlier try may be to blame: they are forgotten, and are to be fetched
   *   again
   * @throws SnapshotError
   */
  verifyRecords({ revision, storeHash }: SnapshotPosition): boolean {
    if (this.chain.revision === revision && this.chain.hash.value === storeHash) return true;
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
   * All sessions have come; are they what the other server has?
   * @throws SnapshotError
   */
  verifySessions({ sessions, sessionsSum }: SnapshotPosition): void {
    if (this.sessions.size !== sessions || this.sessionsSum !== sessionsSum)
      throw new SnapshotError("its sessions do not match its checkpoint");
  }

  /**
   * Keeps records that this server has made and no checkpoint has, as far as the snapshot may lack them. The key
   * index knows them, and cleaning finds a replaced record only by the one that replaced it.
   * @throws CheckpointError (the promise)
   */
  async keepOwn(recent: RecentRecords, lastRevision: number): Promise<void> {
    const { firstRevision } = recent;
    const length = Math.min(lastRevision, this.missing.gapsUntil) - firstRevision + 1;
    if (length > 0)
      await this.checkpoints.stage(Array.from({ length }, (_, at) => recent.sealedAt(firstRevision + at)));
  }

  /**
   * Switches the store atomically to the snapshot, which must be verified; durable when it resolves. The
   * records in memory are to follow, see `MvccStore.catchUp`.
   * @throws CheckpointError (the promise)
   */
  switchTo(position: CheckpointPosition, origin: StoreOrigin, pause: () => Promise<void>): Promise<void> {
    const { revision, hash } = this.chain;
    const own = this.checkpoints.history;
    const compacted = Math.max(own.compacted, this.compacted);
    const { compacted: _, ...gaps } = this.missing;
    const missing = gaps.gapsUntil > own.gapsUntil ? gaps : {};
    // What this server has forgotten itself stays forgotten.
    const purgedUntil = Math.max(own.purgedUntil, this.purgedUntil);
    const history = { ...own, ...missing, compacted, purgedUntil, records: 0, recordsXor: 0 };
    return this.checkpoints.switchTo(
      position,
      { revision, hash: hash.copy() },
      history,
      origin,
      this.sessions,
      pause,
    );
  }

  private fromCheckpoint(): RecordChain {
    const { revision, hash } = this.checkpoints.saved;
    return new RecordChain(this.missing, revision, hash);
  }
}

/** What is wrong with an item as the record of `revision`, or of any where that is null; null: nothing. */
function problemOf(item: Uint8Array, revision: number | null): string | null {
  try {
    const record = unseal(changeCodec, item);
    return revision === null || record.revision === revision ? null : `contains revision ${record.revision}`;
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
