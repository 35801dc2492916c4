import { logFor } from "../../../base/debug-log.ts";
import type { LogIndex, Raft, ServerId } from "../../../raft/index.ts";
import type { RaftSnapshotOpenOk, RaftSnapshotReadOk } from "../../gen/raft.ts";
import type { Clock, Random } from "../../platform/ports.ts";
import type { Membership } from "../members/membership.ts";
import type { MissingHistory } from "../store/format/record-chain.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { OpenSnapshots, PIECE_ITEMS } from "./open-snapshots.ts";

const debug = logFor("kv:snapshot-source");

/** A server that asks for nothing new within this time cannot take in what it gets: its disk may be full. */
const STUCK_MS = 60_000;

export interface SnapshotSourceParts {
  readonly raft: Pick<Raft, "term" | "status">;
  readonly store: Pick<MvccStore, "openSnapshot">;
  readonly membership: Pick<Membership, "cluster">;
  readonly clock: Clock;
  readonly random: Random;
  /** Bytes in one answer, but for a single larger record. */
  readonly pieceBytes: number;
  readonly events: {
    /** A server begins to fetch a snapshot up to this revision. */
    onSending(to: ServerId, revision: number): void;
  };
}

/**
 * Gives snapshots to other servers, piece by piece as they ask. Each has one open at most; what that costs is
 * its sessions in memory (up to 10 MB, or 24 bytes for each of the millions in the archive) and the log
 * after it, which is kept for as long: until the server has come past the snapshot, or has not asked for
 * half a minute.
 */
export class SnapshotSource {
  private readonly parts: SnapshotSourceParts;
  private readonly open: OpenSnapshots<ServerId>;
  /** The furthest that each has asked for, and when that was. */
  private readonly progress = new Map<ServerId, { readonly asked: number; readonly atMs: number }>();
  /** On their way to being open. */
  private opening = 0;

  constructor(parts: SnapshotSourceParts) {
    this.parts = parts;
    this.open = new OpenSnapshots(parts.clock);
  }

  /**
   * Opens the last checkpoint for a server, in the place of one that it had open; null when there is none.
   * @throws StoreDamagedError (the promise)
   */
  async openFor(server: ServerId): Promise<RaftSnapshotOpenOk | null> {
    const { store, raft, membership, random, events } = this.parts;
    this.opening += 1;
    const snapshot = await store.openSnapshot().finally(() => {
      this.opening -= 1;
    });
    if (snapshot === null) return null;
    if (!this.open.has(server)) events.onSending(server, snapshot.position.revision);
    const id = random.identifier();
    this.open.set(server, id, snapshot);
    this.noteProgress(server, 0);
    // What is in a checkpoint was committed in a term of which this server knows, so in this one at the
    // latest; but for a snapshot that was installed just now, of whose term the core has not heard yet.
    const term = Math.max(raft.term, snapshot.originTerm);
    return { id, term, ...snapshot.position, cluster: membership.cluster };
  }

  /** What is missing in a snapshot; null when it is not open any more. */
  history(server: ServerId, id: number): MissingHistory | null {
    return this.open.use(server, id)?.missing ?? null;
  }

  /**
   * History is to be cleaned, and a server may still need some of the records. Servers that make progress are
   * waited for; others have to open another one.
   * @returns false when somebody is waited for
   */
  makeWay(): boolean {
    this.open.dropIdle();
    if (this.opening > 0) return false;
    const stuckSinceMs = this.parts.clock.nowMs() - STUCK_MS;
    for (const [server] of [...this.open.snapshots()]) {
      if ((this.progress.get(server)?.atMs ?? 0) > stuckSinceMs) continue;
      this.open.delete(server);
      this.progress.delete(server);
    }
    return this.open.size === 0;
  }

  /**
   * The next piece; null when the snapshot is not open any more.
   * @throws StoreDamagedError
   */
  read(server: ServerId, id: number, fromRevision: number, fromSession: number): RaftSnapshotReadOk | null {
    const snapshot = this.open.use(server, id);
    if (snapshot === undefined) return null;
    this.noteProgress(server, fromRevision + fromSession);
    const { pieceBytes } = this.parts;
    return fromRevision > snapshot.position.revision
      ? { records: [], sessions: snapshot.sessionsFrom(fromSession, PIECE_ITEMS, pieceBytes) }
      : { records: snapshot.recordsFrom(Math.max(1, fromRevision), PIECE_ITEMS, pieceBytes), sessions: [] };
  }

  /** @param asked  grows as long as the server takes in what it gets */
  private noteProgress(server: ServerId, asked: number): void {
    if (asked > (this.progress.get(server)?.asked ?? -1))
      this.progress.set(server, { asked, atMs: this.parts.clock.nowMs() });
  }

  /**
   * Up to where servers have their snapshots, and will need the log from there on; infinite when none has one
   * open.
   */
  heldIndex(): LogIndex {
    if (this.open.size === 0) return Number.POSITIVE_INFINITY;
    const { matchIndex } = this.parts.raft.status();
    for (const [server, { position }] of this.open.snapshots()) {
      if ((matchIndex.get(server) ?? 0) < position.appliedIndex) continue;
      debug("server %d has come past its snapshot", server);
      this.progress.delete(server);
      this.open.delete(server);
    }
    this.open.dropIdle();
    return Math.min(...[...this.open.snapshots()].map(([, { position }]) => position.appliedIndex));
  }
}
