import { logFor } from "../../../base/debug-log.ts";
import type { Raft, ServerId } from "../../../raft/index.ts";
import { decodeXdr, XdrError } from "../../../xdr/index.ts";
import type { RaftSnapshotOpenOk, RaftSnapshotReadOk } from "../../gen/raft.ts";
import type { Clock } from "../../platform/ports.ts";
import { type Item, itemCodec } from "../state/section.ts";
import { CheckpointError, SnapshotError } from "../store/format/errors.ts";
import type { MissingHistory } from "../store/format/record-chain.ts";
import { revisionOf } from "../store/format/record-codec.ts";
import type { IncomingSnapshot } from "../store/incoming-snapshot.ts";
import type { MvccStore } from "../store/mvcc-store.ts";

const debug = logFor("kv:snapshot-fetcher");

/** After a call that failed, or a snapshot that the other server has no more. */
const RETRY_MS = 200;
/** After a full disk. */
const FULL_RETRY_MS = 1_000;
/** After a snapshot that is not what it says: somebody has to look. */
const REFUSED_RETRY_MS = 30_000;
/** Between two lines about how far it has come. */
const TELL_MS = 5_000;

/**
 * A piece that took longer than this to write is followed by a rest as long: the disks and processors are
 * busy, and clients that write meanwhile need them too …
 */
const PRESSED_MS = 10;
/** … but no longer than this, or a slow disk would make it endless. */
const REST_MAX_MS = 100;

/** Another server, as far as snapshots go. Both reject when there is no answer. */
export interface SnapshotPeer {
  /** null: it has none. */
  openSnapshot(): Promise<RaftSnapshotOpenOk | null>;
  /** What is missing in it, since history was compacted there; null: it has that one no more. */
  snapshotHistory(id: number): Promise<MissingHistory | null>;
  /** null: it has that one no more. */
  readSnapshot(id: number, fromRevision: number, fromSession: number): Promise<RaftSnapshotReadOk | null>;
}

/** All of a snapshot, checked, and not yet in the place of what this server has. */
export interface FetchedSnapshot {
  readonly from: ServerId;
  readonly offer: RaftSnapshotOpenOk;
  readonly incoming: IncomingSnapshot;
  /** The items of all sections as they came, piece by piece, each ordered by their last use. */
  readonly sessions: readonly (readonly (readonly [id: string, item: Item])[])[];
}

export interface SnapshotFetcherParts {
  readonly raft: Pick<Raft, "commitIndex" | "role">;
  readonly store: Pick<MvccStore, "receiveSnapshot">;
  readonly peers: { readonly byServer: ReadonlyMap<ServerId, SnapshotPeer> };
  readonly clock: Clock;
  /** Puts it in the place of what this server has. Resolves with false when it is of no use any more. */
  readonly install: (snapshot: FetchedSnapshot) => Promise<boolean>;
  readonly events: SnapshotEvents;
  /** Called when the server cannot go on. */
  readonly onFailure: (error: unknown) => void;
}

/** What the operator should know of. */
export interface SnapshotEvents {
  /** @param percent  of the records that are missing */
  onReceiving(from: ServerId, percent: number): void;
  onReceived(from: ServerId, revision: number): void;
  onSnapshotRefused(from: ServerId, problem: string): void;
}

/** The fetch was given up, since another server is to be asked, or none. */
class AbandonedError extends Error {}

/** The other server does not answer, or will not. */
class NoAnswerError extends Error {}

/**
 * Fetches a snapshot from the leader when only that helps: piece by piece, the next on its way while one is
 * written. What has come stays of use when the leader, or this server, goes down in the middle of it.
 */
export class SnapshotFetcher {
  private readonly parts: SnapshotFetcherParts;
  private running: Promise<void> | null = null;
  /** The server that the current fetch reads from; 0: none. */
  private asked: ServerId = 0;
  private abandon: () => void = () => {};
  private notBeforeMs = 0;
  /** The records that have come so far. */
  private incoming: IncomingSnapshot | null = null;
  private firstRevision = 0;
  private percent: number | undefined;
  private toldMs = Number.NEGATIVE_INFINITY;
  private outOfSpace = false;
  private isStopped = false;

  constructor(parts: SnapshotFetcherParts) {
    this.parts = parts;
  }

  /** A snapshot is on its way, or being installed. */
  get isRunning(): boolean {
    return this.running !== null;
  }

  /** The percentage of the missing records that has arrived; undefined: no transfer is in progress. */
  get receivedPercent(): number | undefined {
    return this.percent;
  }

  get isDiskFull(): boolean {
    return this.outOfSpace;
  }

  /** To be called at each turn, with the server from which a snapshot is needed; 0: none is. */
  need(from: ServerId): void {
    if (from === 0) return;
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

  /** Resolves when nothing of it happens any more. */
  async stop(): Promise<void> {
    this.isStopped = true;
    this.abandon();
    await this.running;
  }

  private async run(from: ServerId): Promise<void> {
    let retryMs = RETRY_MS;
    try {
      await this.fetch(from);
      this.outOfSpace = false;
    } catch (error) {
      retryMs = this.failed(from, error);
    }
    this.notBeforeMs = this.parts.clock.nowMs() + retryMs;
  }

  /** @returns how long to wait before the next try */
  private failed(from: ServerId, error: unknown): number {
    const { onFailure, events } = this.parts;
    this.outOfSpace = error instanceof CheckpointError && error.code === "ENOSPC";
    if (this.outOfSpace) return FULL_RETRY_MS;
    if (error instanceof SnapshotError) {
      this.incoming = null;
      events.onSnapshotRefused(from, error.message);
      return REFUSED_RETRY_MS;
    }
    if (error instanceof AbandonedError) return 0;
    if (error instanceof NoAnswerError) debug("server %d: %s", from, error.cause);
    else onFailure(error);
    return RETRY_MS;
  }

  private async fetch(from: ServerId): Promise<void> {
    const peer = this.parts.peers.byServer.get(from);
    if (peer === undefined) return;
    const offer = await this.unlessAbandoned(peer.openSnapshot());
    if (offer === null || !this.isOfUse(offer)) return;
    const missing = await this.unlessAbandoned(peer.snapshotHistory(offer.id));
    if (missing === null) return;
    const incoming = this.incomingFor(offer, missing);
    do {
      if (!(await this.fetchRecords(from, peer, offer, incoming))) return;
    } while (!incoming.verifyRecords(offer));
    const sessions = await this.fetchSessions(peer, offer, incoming);
    if (sessions === null) return;
    incoming.verifySessions(offer);
    if (this.isStopped || !(await this.parts.install({ from, offer, incoming, sessions }))) return;
    this.incoming = null;
    this.parts.events.onReceived(from, offer.revision);
  }

  /**
   * Reuses records already received, unless they go beyond this snapshot or this server has overtaken them.
   */
  private incomingFor({ revision }: RaftSnapshotOpenOk, missing: MissingHistory): IncomingSnapshot {
    const before = this.incoming;
    const isOfUse =
      before !== null &&
      !before.isOvertaken &&
      before.nextRevision <= revision + 1 &&
      before.goOnWith(missing);
    if (isOfUse) return before;
    this.incoming = this.parts.store.receiveSnapshot(missing);
    this.firstRevision = this.incoming.nextRevision;
    return this.incoming;
  }

  /** Returns false when the snapshot is gone, or is of no use any more. */
  private async fetchRecords(
    from: ServerId,
    peer: SnapshotPeer,
    offer: RaftSnapshotOpenOk,
    incoming: IncomingSnapshot,
  ): Promise<boolean> {
    while (incoming.takeLeftovers(offer.revision)) await this.pause();
    let asking = askRecords(peer, offer, incoming.nextRevision);
    for (;;) {
      this.tell(from, offer, incoming);
      if (incoming.nextRevision > offer.revision) return true;
      const piece = await this.unlessAbandoned(asking);
      if (piece === null || !this.isOfUse(offer)) return false;
      const { records } = piece;
      if (records.length === 0) throw new SnapshotError("it ends before its last record");
      // The next piece is on its way while this one goes to the disk: never more than two are in memory.
      asking = askRecords(peer, offer, revisionOf(records.at(-1)!) + 1);
      const beganMs = this.parts.clock.nowMs();
      await incoming.addRecords(records);
      const tookMs = this.parts.clock.nowMs() - beganMs;
      if (tookMs > PRESSED_MS) await this.rest(Math.min(tookMs, REST_MAX_MS));
    }
  }

  private async fetchSessions(
    peer: SnapshotPeer,
    offer: RaftSnapshotOpenOk,
    incoming: IncomingSnapshot,
  ): Promise<FetchedSnapshot["sessions"] | null> {
    const pieces: [string, Item][][] = [];
    incoming.dropSessions();
    while (incoming.sessionCount < offer.sessions) {
      const piece = await this.unlessAbandoned(
        peer.readSnapshot(offer.id, offer.revision + 1, incoming.sessionCount),
      );
      if (piece === null || !this.isOfUse(offer)) return null;
      if (piece.sessions.length === 0) throw new SnapshotError("it ends before its last session");
      const sessions = incoming
        .addSessions(piece.sessions)
        .map(([id, state]): [string, Item] => [id, decodeItem(state)]);
      pieces.push(sessions.sort(([, a], [, b]) => a.lastUsedIndex - b.lastUsedIndex));
    }
    return pieces;
  }

  /** This server may have come past it by other ways, or lead by now. */
  private isOfUse({ appliedIndex }: RaftSnapshotOpenOk): boolean {
    const { raft } = this.parts;
    return !this.isStopped && raft.role !== "leader" && appliedIndex > raft.commitIndex;
  }

  private tell(from: ServerId, { revision }: RaftSnapshotOpenOk, { nextRevision }: IncomingSnapshot): void {
    const missing = revision + 1 - this.firstRevision;
    this.percent = missing === 0 ? 100 : Math.floor((100 * (nextRevision - this.firstRevision)) / missing);
    const nowMs = this.parts.clock.nowMs();
    if (nowMs - this.toldMs < TELL_MS) return;
    this.toldMs = nowMs;
    this.parts.events.onReceiving(from, this.percent);
  }

  private unlessAbandoned<T>(answer: Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      this.abandon = () => reject(new AbandonedError());
      answer.then(resolve, (cause: unknown) => reject(new NoAnswerError("no answer", { cause })));
    });
  }

  private rest(ms: number): Promise<void> {
    return new Promise((resolve) => this.parts.clock.after(ms, resolve));
  }

  private pause(): Promise<void> {
    return new Promise((resolve) => this.parts.clock.endOfTurn(resolve));
  }
}

function askRecords(
  peer: SnapshotPeer,
  { id, revision }: RaftSnapshotOpenOk,
  firstRevision: number,
): Promise<RaftSnapshotReadOk | null> {
  if (firstRevision > revision) return Promise.resolve(null);
  const asking = peer.readSnapshot(id, firstRevision, 0);
  // When a record cannot be written meanwhile, nobody is there to hear that it failed.
  asking.catch(() => {});
  return asking;
}

function decodeItem(state: Uint8Array): Item {
  try {
    return decodeXdr(itemCodec, state);
  } catch (error) {
    if (error instanceof XdrError) throw new SnapshotError(`a session cannot be decoded: ${error.message}`);
    throw error;
  }
}
