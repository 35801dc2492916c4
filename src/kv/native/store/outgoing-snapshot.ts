import { SNAPSHOT_ITEM_MAX } from "../../gen/snapshot.ts";
import type { StoreMeta } from "../../gen/store.ts";
import { type ItemRun, ItemRunBuilder } from "../../record-format/item-run.ts";
import { mayBeLeap } from "../../record-format/leap.ts";
import type { MissingHistory } from "../../record-format/record-chain.ts";
import { isWhole } from "../../record-format/record-codec.ts";
import type { ColdReads } from "./cold/cold-reads.ts";
import { StoreDamagedError } from "./format/errors.ts";
import { metaItemCodec } from "./format/meta-item.ts";
import type { CheckpointContent } from "./format/record-store.ts";
import type { KeyIndex } from "./index/key-index.ts";
import { META_ITEM, unsealOrDamaged } from "./recover-store.ts";
import { KeptRecords, type RecordFilter } from "./removal/kept-records.ts";

/** The initial size of the buffer for a piece, which is enough for a thousand small records. */
const EXPECTED_PIECE_BYTES = 256 << 10;

/** The extent of a snapshot, and the values to verify it against. */
export type SnapshotPosition = Pick<
  StoreMeta,
  "appliedIndex" | "appliedTerm" | "revision" | "logTimeMs" | "storeHash" | "stateItemsSum"
> & {
  /** The number of state items in the snapshot: sessions, leases, permissions and so on. */
  readonly stateItems: number;
};

/**
 * A checkpoint that is being sent to another server in pieces: its records from a given revision, and its state items.
 * Records are immutable, so they are read on demand. State items change, so a copy is held in memory.
 *
 * Items are sent as stored, with their checksums. They are verified first, so that this server detects its own damage.
 */
export class OutgoingSnapshot {
  readonly position: SnapshotPosition;
  /** If this checkpoint was itself received as a snapshot, the term of the server that sent it. Otherwise 0. */
  readonly originTerm: number;
  readonly missing: MissingHistory;
  /**
   * Selects the last record of each key up to `missing.gapsUntil`. It is undefined if cleaning has removed all others.
   */
  readonly kept: KeptRecords | undefined;
  private readonly records: ColdReads;
  private readonly stateItems: readonly Uint8Array[];

  /** @throws StoreDamagedError */
  constructor(records: ColdReads, index: KeyIndex, { meta, stateItems }: CheckpointContent) {
    const found = unsealOrDamaged(metaItemCodec, meta, records.path, META_ITEM);
    const { appliedIndex, appliedTerm, revision, logTimeMs, storeHash, stateItemsSum, origin } = found;
    const about = { appliedIndex, appliedTerm, revision, logTimeMs, storeHash, stateItemsSum };
    this.position = { ...about, stateItems: stateItems.length };
    this.originTerm = origin?.term ?? 0;
    const { compacted, gapsUntil, purgedUntil, hashLow, hashHigh } = found.history;
    this.kept = found.history.cleaned < gapsUntil ? new KeptRecords(records, index, gapsUntil) : undefined;
    this.missing = { compacted, gapsUntil, purgedUntil, hashLow, hashHigh };
    this.records = records;
    this.stateItems = stateItems;
  }

  /**
   * The records from `firstRevision` on, as many as fit both limits, at least one unless there is none.
   * @param isWanted must accept the first record. Those that it rejects count towards the limits.
   * @throws StoreDamagedError
   */
  runFrom(firstRevision: number, limitRecords: number, limitBytes: number, isWanted?: RecordFilter): ItemRun {
    const builder = new ItemRunBuilder(Math.min(limitBytes, EXPECTED_PIECE_BYTES));
    const revisions: number[] = [];
    let count = 0;
    let bytes = 0;
    const { revision: last } = this.position;
    let next = firstRevision;
    this.records.scan(firstRevision, last, (revision, item) => {
      if (count++ === limitRecords) return false;
      if (revision !== next && revision > this.missing.gapsUntil + 1 && !mayBeLeap(revision)) return false;
      next = revision + 1;
      bytes += item.length;
      if (builder.count > 0 && bytes > limitBytes) return false;
      if (isWanted?.(revision, item) === false) return true;
      // Only damage makes a record too long for a run.
      if (item.length > SNAPSHOT_ITEM_MAX) this.requireWhole(item, revision);
      builder.add(item);
      revisions.push(revision);
      return true;
    });
    const run = builder.finish();
    if (run.count === 0 && firstRevision <= last)
      throw new StoreDamagedError(this.records.path, firstRevision, "the record is missing");
    if (!run.isWhole())
      for (const [at, item] of run.items().entries()) this.requireWhole(item, revisions[at]!);
    return run;
  }

  /**
   * Like `runFrom`, but returns a view of each record.
   * @throws StoreDamagedError
   */
  recordsFrom(firstRevision: number, limitRecords: number, limitBytes: number): Uint8Array[] {
    return this.runFrom(firstRevision, limitRecords, limitBytes).items();
  }

  /**
   * The state items from number `first` on, counted from 0, as many as fit both limits, at least one unless
   * there is none.
   * @throws StoreDamagedError
   */
  stateItemsFrom(first: number, limitStateItems: number, limitBytes: number): Uint8Array[] {
    const items: Uint8Array[] = [];
    let bytes = 0;
    for (const item of this.stateItems.slice(first, first + limitStateItems)) {
      bytes += item.length;
      if (items.length > 0 && bytes > limitBytes) break;
      this.requireWhole(item, null);
      items.push(item);
    }
    return items;
  }

  private requireWhole(item: Uint8Array, revision: number | null): void {
    if (isWhole(item)) return;
    throw new StoreDamagedError(this.records.path, revision, "an item is damaged: it fails its checksum");
  }
}
