import { logFor } from "../../../base/debug-log.ts";
import type { LogIndex, Raft, ServerId } from "../../../raft/index.ts";
import type { OnEvent } from "../../events/events.ts";
import type { RaftSnapshotOpenOk, RaftSnapshotReadOk } from "../../gen/raft.ts";
import type { Clock, Random } from "../../platform/ports.ts";
import type { MissingHistory } from "../../record-format/record-chain.ts";
import type { Membership } from "../members/membership.ts";
import type { StateMemory } from "../node/state-memory.ts";
import { SNAPSHOT_STUCK_MS } from "../policy.ts";
import type { MvccStore } from "../store/mvcc-store.ts";
import { OpenSnapshots, PIECE_ITEMS } from "./open-snapshots.ts";

const debug = logFor("kv:snapshot-source");

export interface SnapshotSourceParts {
  readonly raft: Pick<Raft, "term" | "status">;
  readonly store: Pick<MvccStore, "openSnapshot">;
  readonly membership: Pick<Membership, "cluster">;
  readonly clock: Clock;
  readonly random: Random;
  /** The maximum size of one response, unless a single record is larger. */
  readonly pieceBytes: number;
  readonly memory: Pick<StateMemory, "hasRoomForCopy">;
  readonly onEvent: OnEvent;
}

/**
 * Serves snapshots to other servers, piece by piece, with at most one open per server. An open snapshot keeps its
 * state items in memory, and retains the log after its position. It is closed when the receiver has caught up with it,
 * or has made no request for 30 seconds.
 */
export class SnapshotSource {
  private readonly parts: SnapshotSourceParts;
  private readonly open: OpenSnapshots<ServerId>;
  /** For each receiver, the furthest position that it has requested, and when it did so. */
  private readonly progress = new Map<ServerId, { readonly asked: number; readonly atMs: number }>();
  /** The servers that wait for memory, and about which a warning has been given. */
  private readonly waiting = new Set<ServerId>();
  /** The number of snapshots that are being opened. */
  private opening = 0;

  constructor(parts: SnapshotSourceParts) {
    this.parts = parts;
    this.open = new OpenSnapshots(parts.clock);
  }

  /**
   * Opens the last checkpoint as a snapshot for `server`, replacing any that it had open. Returns null if there is no
   * checkpoint, or no memory for it. Rejects with StoreDamagedError if the store is damaged.
   */
  async openFor(server: ServerId): Promise<RaftSnapshotOpenOk | null> {
    const { store, raft, membership, random, memory, onEvent } = this.parts;
    if (!memory.hasRoomForCopy) {
      this.warnOfWait(server);
      return null;
    }
    this.waiting.clear();
    this.opening += 1;
    const snapshot = await store.openSnapshot().finally(() => {
      this.opening -= 1;
    });
    if (snapshot === null) return null;
    if (!this.open.has(server))
      onEvent({ kind: "sendingSnapshot", to: server, revision: snapshot.position.revision });
    const id = random.identifier();
    this.open.set(server, id, snapshot);
    this.noteProgress(server, 0);
    // Report a term by which all of the snapshot's entries were committed. That is the current term, unless this server
    // has just installed a snapshot whose term Raft does not know yet.
    const term = Math.max(raft.term, snapshot.originTerm);
    return { id, term, ...snapshot.position, cluster: membership.cluster };
  }

  /** Returns which history a snapshot lacks, or null if it is no longer open. */
  history(server: ServerId, id: number): MissingHistory | null {
    return this.open.use(server, id)?.missing ?? null;
  }

  /**
   * Closes the snapshots of stuck receivers, so that compacted history can be removed. They must open a new one.
   * @returns false if the removal has to wait for a receiver that is making progress
   */
  makeWay(): boolean {
    this.open.dropIdle();
    if (this.opening > 0) return false;
    const stuckSinceMs = this.parts.clock.nowMs() - SNAPSHOT_STUCK_MS;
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
  read(server: ServerId, id: number, fromRevision: number, fromStateItem: number): RaftSnapshotReadOk | null {
    const snapshot = this.open.use(server, id);
    if (snapshot === undefined) return null;
    this.noteProgress(server, fromRevision + fromStateItem);
    const { pieceBytes } = this.parts;
    return fromRevision > snapshot.position.revision
      ? { records: [], stateItems: snapshot.stateItemsFrom(fromStateItem, PIECE_ITEMS, pieceBytes) }
      : { records: snapshot.recordsFrom(Math.max(1, fromRevision), PIECE_ITEMS, pieceBytes), stateItems: [] };
  }

  /** Frees the snapshots that are no longer being read. */
  closeIdle(): void {
    this.open.dropIdle();
  }

  private warnOfWait(server: ServerId): void {
    if (this.waiting.has(server)) return;
    this.waiting.add(server);
    this.parts.onEvent({ kind: "snapshotWaits", server });
  }

  /** @param asked  the requested position, which grows as long as the receiver makes progress */
  private noteProgress(server: ServerId, asked: number): void {
    if (asked > (this.progress.get(server)?.asked ?? -1))
      this.progress.set(server, { asked, atMs: this.parts.clock.nowMs() });
  }

  /** Returns the lowest index of any open snapshot, after which the log must be kept, or infinity if none is open. */
  retainedIndex(): LogIndex {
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
