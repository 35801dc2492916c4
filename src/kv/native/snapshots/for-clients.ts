import { type KvSnapshotOpenOk, type KvSnapshotReadArgs, KvStatus } from "../../gen/kv.ts";
import type { Clock, Random } from "../../platform/ports.ts";
import { endOfTurn } from "../../platform/sleep.ts";
import type { ResourceUse } from "../../protocol/resources.ts";
import { ItemRun } from "../../record-format/item-run.ts";
import type { MissingHistory } from "../../record-format/record-chain.ts";
import type { EncodedPiece } from "../../record-format/snapshot-piece.ts";
import type { Checkpointer } from "../node/background/checkpointer.ts";
import type { StateMemory } from "../node/state-memory.ts";
import { OPEN_SNAPSHOTS_MAX } from "../policy.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { OpenSnapshots, PIECE_ITEMS } from "./open-snapshots.ts";

export interface ClientSnapshotsParts {
  readonly machine: Pick<StateMachine, "appliedIndex" | "store">;
  readonly checkpointer: Pick<Checkpointer, "reach">;
  readonly clock: Clock;
  readonly random: Random;
  /** The maximum size of one response, unless a single record is larger. */
  readonly pieceBytes: number;
  readonly memory: Pick<StateMemory, "hasRoomForCopy" | "hasRoomForAnotherCopy">;
  /** How long an answer may wait for a checkpoint. */
  readonly requestTimeoutMs: number;
}

/** The reason why a snapshot cannot be opened now. */
export interface NoSnapshot {
  readonly status: typeof KvStatus.KV_BUSY | typeof KvStatus.KV_UNAVAILABLE;
  readonly message: string;
}

const NO_ITEMS = ItemRun.of([]);

const TOO_MANY: NoSnapshot = {
  status: KvStatus.KV_BUSY,
  message: `${OPEN_SNAPSHOTS_MAX} snapshots are being read from this server already`,
};
const NO_MEMORY: NoSnapshot = {
  status: KvStatus.KV_BUSY,
  message:
    "this server has no memory for a further snapshot; wait until the others have been read, or ask another server",
};
const TOO_MANY_SESSIONS: NoSnapshot = {
  status: KvStatus.KV_BUSY,
  message:
    "this server has no memory for a snapshot of so many sessions; give it more memory, or try later: sessions expire after ten minutes",
};
const LATE: NoSnapshot = { status: KvStatus.KV_BUSY, message: "a checkpoint is still being written" };
const FULL: NoSnapshot = {
  status: KvStatus.KV_UNAVAILABLE,
  message:
    "the disk is full, so the latest writes cannot be checkpointed; kv_client snapshot save --serializable saves an earlier state",
};
const LOADING: NoSnapshot = {
  status: KvStatus.KV_BUSY,
  message: "this server is still loading a snapshot from another server; try again, or ask another server",
};
const NOTHING: NoSnapshot = { status: KvStatus.KV_UNAVAILABLE, message: "the store has no checkpoint yet" };

/**
 * Gives clients the whole store as of one revision, piece by piece as they ask (`idl/kv.x`,
 * KV_SNAPSHOT_OPEN).
 *
 * What they get is a checkpoint. Records never change, so nothing has to be retained on the disk for them,
 * neither a read transaction of LMDB nor the log. Clients count the keys on the assumption that compacted history has
 * one record for each, so the records that an unfinished pass of cleaning will remove are left out.
 */
export class ClientSnapshots {
  private readonly parts: ClientSnapshotsParts;
  private readonly open: OpenSnapshots<number>;
  /** The ids of the snapshots whose clients have asked which history is missing. */
  private readonly explained = new Set<number>();
  /** The number of snapshots that are being opened. */
  private opening = 0;
  private refusals = 0;

  constructor(parts: ClientSnapshotsParts) {
    this.parts = parts;
    this.open = new OpenSnapshots(parts.clock);
  }

  /**
   * Opens a snapshot of the currently applied state. Rejects with StoreDamagedError if the store is damaged.
   * @param isLastGoodEnough  whether to use the last checkpoint if the disk has no room for a new one
   */
  async openNow(isLastGoodEnough: boolean): Promise<KvSnapshotOpenOk | NoSnapshot> {
    this.open.dropIdle();
    for (const id of this.explained) if (!this.open.has(id)) this.explained.delete(id);
    const shortage = this.shortage();
    if (shortage !== undefined) {
      this.refusals += 1;
      return shortage;
    }
    this.opening += 1;
    try {
      const { machine, checkpointer, random, requestTimeoutMs } = this.parts;
      const reached = await checkpointer.reach(machine.appliedIndex, requestTimeoutMs);
      if (reached === "late") return LATE;
      if (reached === "full" && !isLastGoodEnough) return FULL;
      const snapshot = await machine.store.openSnapshot();
      if (snapshot === null) return NOTHING;
      if (machine.store.revision < snapshot.missing.gapsUntil) return LOADING;
      const id = random.identifier();
      const { stateItems, stateItemsSum, ...position } = snapshot.position;
      // An empty snapshot is not kept open, because the client has nothing to read.
      if (stateItems + position.revision > 0) this.open.set(id, id, snapshot);
      // `idl/kv.x` calls all state items sessions.
      return { id, ...position, sessions: stateItems, sessionsSum: stateItemsSum };
    } finally {
      this.opening -= 1;
    }
  }

  /** Returns which history a snapshot lacks, or null if it is no longer open. */
  history(id: number): MissingHistory | null {
    const missing = this.open.use(id, id)?.missing;
    if (missing !== undefined) this.explained.add(id);
    return missing ?? null;
  }

  get use(): ResourceUse {
    return { used: this.opening + this.open.size, limit: OPEN_SNAPSHOTS_MAX, refusals: this.refusals };
  }

  /** Frees the snapshots that their clients have abandoned. */
  closeIdle(): void {
    this.open.dropIdle();
  }

  /** Whether any snapshot is open. Compacted history must not be removed meanwhile, because a client may need it. */
  get areOpen(): boolean {
    this.open.dropIdle();
    return this.opening + this.open.size > 0;
  }

  /**
   * Moves a request past the records that are left out, because clients take an empty piece for a lost snapshot. Returns
   * undefined if the request can be passed to `read` as it is. Rejects with StoreDamagedError.
   */
  seek(args: KvSnapshotReadArgs): Promise<KvSnapshotReadArgs> | undefined {
    const { id, fromSession, fromRevision } = args;
    const snapshot = this.open.use(id, id);
    if (snapshot?.kept === undefined) return undefined;
    if (fromSession < snapshot.position.stateItems || fromRevision >= snapshot.missing.gapsUntil)
      return undefined;
    const pause = (): Promise<void> => endOfTurn(this.parts.clock);
    return snapshot.kept
      .seek(Math.max(1, fromRevision), pause)
      .then((next) => ({ ...args, fromRevision: next }));
  }

  /**
   * Returns the next piece of a snapshot, or null if it is closed, as it is after its last record. Returns
   * "unexplained" if the snapshot lacks some history and the client has not called `history`.
   * @throws StoreDamagedError
   */
  read({ id, fromSession, fromRevision }: KvSnapshotReadArgs): EncodedPiece | "unexplained" | null {
    const snapshot = this.open.use(id, id);
    if (snapshot === undefined) return null;
    const { pieceBytes } = this.parts;
    if (fromSession < snapshot.position.stateItems) {
      const sessions = ItemRun.of(snapshot.stateItemsFrom(fromSession, PIECE_ITEMS, pieceBytes));
      return { sessions, records: NO_ITEMS };
    }
    const { compacted, gapsUntil } = snapshot.missing;
    if ((compacted > 0 || gapsUntil > 0) && !this.explained.has(id)) return "unexplained";
    const first = Math.max(1, fromRevision);
    const records = snapshot.runFrom(first, PIECE_ITEMS, pieceBytes, snapshot.kept?.filter());
    // Close the snapshot after its last record. If this response is lost, the client opens another for the rest.
    const last = records.lastRevision;
    if (last === undefined || last === snapshot.position.revision) this.open.delete(id);
    return { sessions: NO_ITEMS, records };
  }

  isOpen(id: number): boolean {
    return this.open.use(id, id) !== undefined;
  }

  private shortage(): NoSnapshot | undefined {
    const count = this.open.size + this.opening;
    if (count >= OPEN_SNAPSHOTS_MAX) return TOO_MANY;
    if (!this.parts.memory.hasRoomForCopy) return TOO_MANY_SESSIONS;
    return count > 0 && !this.parts.memory.hasRoomForAnotherCopy ? NO_MEMORY : undefined;
  }
}
