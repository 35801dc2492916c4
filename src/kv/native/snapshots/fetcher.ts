/**
 * Transfers snapshots of the store, to followers that need discarded log entries and to clients that make backups.
 * Start reading at `SnapshotFetcher` below, then `installer.ts`. The sending side is in `source.ts` and
 * `for-clients.ts`.
 */
import { logFor } from "../../../base/debug-log.ts";
import { LogLimiter } from "../../../base/log-limiter.ts";
import type { Shortage } from "../../../base/shortage.ts";
import type { Raft, ServerId } from "../../../raft/index.ts";
import { decodeXdr, XdrError } from "../../../xdr/index.ts";
import type { OnEvent } from "../../events/events.ts";
import type { RaftSnapshotOpenOk, RaftSnapshotReadOk } from "../../gen/raft.ts";
import type { Clock } from "../../platform/ports.ts";
import { sleep } from "../../platform/sleep.ts";
import type { MissingHistory } from "../../record-format/record-chain.ts";
import { revisionOf } from "../../record-format/record-codec.ts";
import {
  FETCH_FULL_RETRY_MS,
  FETCH_REFUSED_RETRY_MS,
  FETCH_REST_MAX_MS,
  FETCH_RETRY_MS,
  FETCH_SLOW_WRITE_MS,
} from "../policy.ts";
import { type Item, itemCodec } from "../state/section.ts";
import { CheckpointError, SnapshotError } from "../store/format/errors.ts";
import type { IncomingSnapshot } from "../store/incoming-snapshot.ts";
import type { MvccStore } from "../store/mvcc-store.ts";

const debug = logFor("kv:snapshot-fetcher");

/** The interval between two progress messages. */
const REPORT_MS = 5_000;
/** The most pieces in one write. The store commits this many pieces of small records in one transaction. */
const BATCH_PIECES = 4;

/** Consecutive records of a snapshot, and the number of pieces in which they arrived. */
interface Batch {
  readonly records: readonly Uint8Array[];
  readonly pieces: number;
}

/** The snapshot calls to another server. Each rejects if the server does not respond. */
export interface SnapshotPeer {
  /** Opens a snapshot, or returns null if the server has none to offer. */
  openSnapshot(): Promise<RaftSnapshotOpenOk | null>;
  /** Returns which history the snapshot lacks because of compaction, or null if it is no longer open. */
  snapshotHistory(id: number): Promise<MissingHistory | null>;
  /** Returns the next piece of the snapshot, or null if it is no longer open. */
  readSnapshot(id: number, fromRevision: number, fromStateItem: number): Promise<RaftSnapshotReadOk | null>;
}

/** A snapshot that has been completely received and verified, but not installed yet. */
export interface FetchedSnapshot {
  readonly from: ServerId;
  readonly offer: RaftSnapshotOpenOk;
  readonly incoming: IncomingSnapshot;
  /** The replicated state other than keys, such as sessions. Each received piece is sorted by last use. */
  readonly stateItems: readonly (readonly (readonly [id: string, item: Item])[])[];
}

export interface SnapshotFetcherParts {
  readonly raft: Pick<Raft, "commitIndex" | "role">;
  readonly store: Pick<MvccStore, "receiveSnapshot" | "cold">;
  readonly peers: { snapshotsOf(server: ServerId): SnapshotPeer | undefined };
  readonly clock: Clock;
  /** The size of a full piece. Smaller pieces are combined up to this size, because each write syncs the disk. */
  readonly pieceBytes: number;
  /** Replaces this server's state with the snapshot. Resolves with false if the snapshot is no longer needed. */
  readonly install: (snapshot: FetchedSnapshot) => Promise<boolean>;
  readonly onEvent: OnEvent;
  /** Called when the server cannot go on. */
  readonly onFailure: (error: unknown) => void;
}

/** The fetch was cancelled, because the leader has changed or this server is stopping. */
class AbandonedError extends Error {}

/** A call to the server that sends the snapshot has failed. */
class NoAnswerError extends Error {}

/**
 * Fetches a snapshot when the leader has discarded entries that this server needs. It requests the next pieces while it
 * writes the current ones. Received records are reused if either server goes down during the transfer.
 */
export class SnapshotFetcher {
  private readonly parts: SnapshotFetcherParts;
  private running: Promise<void> | null = null;
  /** The server that the current fetch reads from, or 0 if no fetch is running. */
  private asked: ServerId = 0;
  private abandon: () => void = () => {};
  private notBeforeMs = 0;
  /** The records that have come so far. */
  private incoming: IncomingSnapshot | null = null;
  private firstRevision = 0;
  private percent: number | undefined;
  private readonly reports = new LogLimiter(REPORT_MS);
  private lack: Shortage | null = null;
  private isStopped = false;

  constructor(parts: SnapshotFetcherParts) {
    this.parts = parts;
  }

  /** A snapshot is on its way, or being installed. */
  get isRunning(): boolean {
    return this.running !== null;
  }

  /** The percentage of the missing records that has arrived, or undefined if no transfer is in progress. */
  get receivedPercent(): number | undefined {
    return this.percent;
  }

  /** The shortage that keeps a needed snapshot from being stored, or null if there is none. */
  get shortage(): Shortage | null {
    return this.lack;
  }

  /** Starts fetching from server `from`, or does nothing if it is 0. Call in each turn of the main loop. */
  need(from: ServerId): void {
    if (from === 0) {
      // Forget an earlier lack of space once no snapshot is needed, as when a new leader still has the entries. No
      // later fetch would clear that state.
      if (this.lack !== null && this.parts.clock.nowMs() >= this.notBeforeMs) this.lack = null;
      return;
    }
    if (this.running !== null) {
      if (from !== this.asked) this.abandon();
    } else if (!this.isStopped && this.parts.clock.nowMs() >= this.notBeforeMs) {
      this.asked = from;
      this.running = this.run(from).finally(() => {
        this.running = null;
        this.asked = 0;
        this.percent = undefined;
      });
    }
  }

  /** Cancels any fetch in progress, and resolves when it has ended. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.abandon();
    await this.running;
  }

  private async run(from: ServerId): Promise<void> {
    let retryMs = FETCH_RETRY_MS;
    try {
      await this.fetch(from);
      this.lack = null;
    } catch (error) {
      retryMs = this.failed(from, error);
    }
    // Only the records are of use to another attempt, which may never come. `abandon` refers to the last piece.
    this.incoming?.dropStateItems();
    this.abandon = () => {};
    this.notBeforeMs = this.parts.clock.nowMs() + retryMs;
  }

  /** @returns how long to wait before the next try */
  private failed(from: ServerId, error: unknown): number {
    const { onFailure, onEvent } = this.parts;
    this.lack = error instanceof CheckpointError && error.code === "ENOSPC" ? "space" : null;
    if (this.lack !== null) return FETCH_FULL_RETRY_MS;
    if (error instanceof SnapshotError) {
      this.incoming = null;
      onEvent({ kind: "snapshotRefused", from, problem: error.message });
      return FETCH_REFUSED_RETRY_MS;
    }
    if (error instanceof AbandonedError) return 0;
    if (error instanceof NoAnswerError) debug("server %d: %s", from, error.cause);
    else onFailure(error);
    return FETCH_RETRY_MS;
  }

  private async fetch(from: ServerId): Promise<void> {
    const peer = this.parts.peers.snapshotsOf(from);
    if (peer === undefined) return;
    const offer = await this.unlessAbandoned(peer.openSnapshot());
    if (offer === null || !this.isUseful(offer)) return;
    const missing = await this.unlessAbandoned(peer.snapshotHistory(offer.id));
    if (missing === null) return;
    const incoming = this.incomingFor(offer, missing);
    do {
      if (!(await this.fetchRecords(from, peer, offer, incoming))) return;
    } while (!incoming.verifyRecords(offer));
    const stateItems = await this.fetchStateItems(peer, offer, incoming);
    if (stateItems === null) return;
    incoming.verifyStateItems(offer);
    if (this.isStopped || !(await this.parts.install({ from, offer, incoming, stateItems }))) return;
    this.incoming = null;
    this.parts.onEvent({ kind: "receivedSnapshot", from, revision: offer.revision });
  }

  /**
   * Reuses records already received, unless they go beyond this snapshot or this server has overtaken them.
   */
  private incomingFor({ revision }: RaftSnapshotOpenOk, missing: MissingHistory): IncomingSnapshot {
    const before = this.incoming;
    const isUseful =
      before !== null &&
      !before.isOvertaken &&
      before.nextRevision <= revision + 1 &&
      before.goOnWith(missing);
    if (isUseful) return before;
    this.incoming = this.parts.store.receiveSnapshot(missing);
    this.firstRevision = this.incoming.nextRevision;
    return this.incoming;
  }

  /** Fetches and stores a snapshot's records. Returns false if the snapshot was closed or is no longer needed. */
  private async fetchRecords(
    from: ServerId,
    peer: SnapshotPeer,
    offer: RaftSnapshotOpenOk,
    incoming: IncomingSnapshot,
  ): Promise<boolean> {
    while (incoming.takeLeftovers(offer.revision)) {
      await this.parts.store.cold.loadSlice(incoming.nextRevision, offer.revision);
      await this.pause();
    }
    let asking = this.askRecords(peer, offer, incoming.nextRevision);
    for (;;) {
      this.reportProgress(from, offer, incoming);
      if (incoming.nextRevision > offer.revision) return true;
      const batch = await this.unlessAbandoned(asking);
      if (batch === null || !this.isUseful(offer)) return false;
      const { records, pieces } = batch;
      if (records.length === 0) throw new SnapshotError("it ends before its last record");
      // Request the next batch of records while this batch is written to disk. At most two batches are in memory.
      asking = this.askRecords(peer, offer, revisionOf(records.at(-1)!) + 1);
      const beganMs = this.parts.clock.nowMs();
      await incoming.addRecords(records);
      const tookMs = this.parts.clock.nowMs() - beganMs;
      if (tookMs > pieces * FETCH_SLOW_WRITE_MS)
        await sleep(this.parts.clock, Math.min(tookMs, FETCH_REST_MAX_MS));
    }
  }

  private askRecords(
    peer: SnapshotPeer,
    offer: RaftSnapshotOpenOk,
    firstRevision: number,
  ): Promise<Batch | null> {
    const asking = this.readBatch(peer, offer, firstRevision);
    // Avoid an unhandled rejection: this promise is never awaited if writing the previous batch fails.
    asking.catch(() => {});
    return asking;
  }

  /** Reads the records for one write. Returns null if the snapshot was closed or is no longer needed. */
  private async readBatch(
    peer: SnapshotPeer,
    offer: RaftSnapshotOpenOk,
    firstRevision: number,
  ): Promise<Batch | null> {
    let records: readonly Uint8Array[] = [];
    let pieces = 0;
    let bytes = 0;
    for (let next = firstRevision; next <= offer.revision && pieces < BATCH_PIECES;) {
      const piece = await peer.readSnapshot(offer.id, next, 0);
      if (piece === null || !this.isUseful(offer)) return null;
      const addedBytes = piece.records.reduce((sum, { length }) => sum + length, 0);
      records = records.concat(piece.records);
      pieces += 1;
      bytes += addedBytes;
      // Stop if another piece of this size would not fit.
      if (piece.records.length === 0 || bytes + addedBytes > this.parts.pieceBytes) break;
      next = revisionOf(records.at(-1)!) + 1;
    }
    return { records, pieces };
  }

  private async fetchStateItems(
    peer: SnapshotPeer,
    offer: RaftSnapshotOpenOk,
    incoming: IncomingSnapshot,
  ): Promise<FetchedSnapshot["stateItems"] | null> {
    const pieces: [string, Item][][] = [];
    while (incoming.stateItemCount < offer.stateItems) {
      const piece = await this.unlessAbandoned(
        peer.readSnapshot(offer.id, offer.revision + 1, incoming.stateItemCount),
      );
      if (piece === null || !this.isUseful(offer)) return null;
      if (piece.stateItems.length === 0) throw new SnapshotError("it ends before its last session");
      const stateItems = incoming
        .addStateItems(piece.stateItems)
        .map(([id, state]): [string, Item] => [id, decodeItem(state)]);
      pieces.push(stateItems.sort(([, a], [, b]) => a.lastUsedIndex - b.lastUsedIndex));
    }
    return pieces;
  }

  /** Whether the snapshot is still needed. This server may have caught up from the log, or become the leader. */
  private isUseful({ appliedIndex }: RaftSnapshotOpenOk): boolean {
    const { raft } = this.parts;
    return !this.isStopped && raft.role !== "leader" && appliedIndex > raft.commitIndex;
  }

  private reportProgress(
    from: ServerId,
    { revision }: RaftSnapshotOpenOk,
    { nextRevision }: IncomingSnapshot,
  ): void {
    const missing = revision + 1 - this.firstRevision;
    this.percent = missing === 0 ? 100 : Math.floor((100 * (nextRevision - this.firstRevision)) / missing);
    if (!this.reports.allows(this.parts.clock.nowMs())) return;
    this.parts.onEvent({ kind: "receivingSnapshot", from, percent: this.percent });
  }

  private unlessAbandoned<T>(answer: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.abandon = () => reject(new AbandonedError());
      answer.then(resolve, (cause: unknown) => reject(new NoAnswerError("no answer", { cause })));
    });
  }

  private pause(): Promise<void> {
    return new Promise((resolve) => this.parts.clock.endOfTurn(resolve));
  }
}

function decodeItem(state: Uint8Array): Item {
  try {
    // Decode a copy, because a section may keep the item, and a view would keep its whole piece of the snapshot.
    return decodeXdr(itemCodec, new Uint8Array(state));
  } catch (error) {
    if (error instanceof XdrError) throw new SnapshotError(`a session cannot be decoded: ${error.message}`);
    throw error;
  }
}
