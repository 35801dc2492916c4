import { storeStateItemCodec } from "../gen/store.ts";
import { type ChangeOutline, changeOutlineDecoder } from "../record-format/change-codec.ts";
import type { ItemRun } from "../record-format/item-run.ts";
import { LEVEL_ITEM_ID } from "../record-format/level-item.ts";
import { RecordChain } from "../record-format/record-chain.ts";
import { decodeVerified, requireChecksum, SealError, wordAt } from "../record-format/record-codec.ts";
import { SnapshotPartError } from "./errors.ts";
import type { SnapshotAbout } from "./header.ts";

const LEVEL_ID = Buffer.from(LEVEL_ITEM_ID);

/**
 * Counts and checks the items of a snapshot in the order of the file: first all state items, then the records.
 */
export class SnapshotTally {
  private readonly about: SnapshotAbout;
  private readonly chain: RecordChain;
  private stateItemsSum = 0;
  private stateItemCount = 0;
  private keyCount = 0;
  private level = 1;

  constructor(about: SnapshotAbout) {
    this.about = about;
    this.chain = new RecordChain(about.missing);
  }

  get stateItems(): number {
    return this.stateItemCount;
  }

  /** The revision of the last record that was added. */
  get revision(): number {
    return this.chain.revision;
  }

  /** The number of keys that exist as of the last record that was added. */
  get keys(): number {
    return this.keyCount;
  }

  /** The cluster's feature level. It is known once all state items have been added. */
  get featureLevel(): number {
    return this.level;
  }

  get hasAllStateItems(): boolean {
    return this.stateItemCount === this.about.stateItems;
  }

  get isComplete(): boolean {
    return this.hasAllStateItems && this.chain.revision === this.about.revision;
  }

  /** @throws SnapshotPartError */
  add(item: Uint8Array): void {
    try {
      requireChecksum(item);
      this.addVerified(item, 0, item.length);
    } catch (error) {
      throw this.withItemName(error);
    }
  }

  /**
   * Adds many items, at less cost than `add` for each.
   * @throws SnapshotPartError
   */
  addRun(run: ItemRun): void {
    if (!run.isWhole()) {
      // Find the damaged item.
      for (const item of run.items()) this.add(item);
      return;
    }
    try {
      run.visitItems((bytes, start, end) => this.addVerified(bytes, start, end));
    } catch (error) {
      throw this.withItemName(error);
    }
  }

  /**
   * Checks all items against the hashes in the header. This detects a wrong item whose own checksum is valid.
   * @throws SnapshotPartError
   */
  requireWhole(): void {
    if (this.stateItemsSum !== this.about.stateItemsSum)
      throw new SnapshotPartError("the sessions do not match the header");
    if (this.chain.hash.value !== this.about.storeHash)
      throw new SnapshotPartError("the records do not match the hash in the header");
  }

  /** Converts the SealError of the next item to an error that names the item. Other errors are returned as they are. */
  private withItemName(error: unknown): unknown {
    if (!(error instanceof SealError)) return error;
    const name = this.hasAllStateItems
      ? `the record of revision ${this.chain.revision + 1}`
      : `session ${this.stateItemCount + 1}`;
    return new SnapshotPartError(`${name} is damaged: ${error.message}`);
  }

  private addVerified(bytes: Uint8Array, start: number, end: number): void {
    const checksum = wordAt(bytes, start);
    if (this.hasAllStateItems) {
      this.addRecord(decodeVerified(changeOutlineDecoder, bytes, start, end), checksum);
      return;
    }
    const { id, state } = decodeVerified(storeStateItemCodec, bytes, start, end);
    // The state of every item begins with a number.
    if (LEVEL_ID.equals(id) && state.length >= 8) this.level = Number(Buffer.from(state).readBigUInt64BE());
    this.stateItemCount += 1;
    this.stateItemsSum += checksum;
  }

  private addRecord(
    { recordRevision: revision, keyVersion, isPut, hasKey }: ChangeOutline,
    checksum: number,
  ): void {
    const expected = this.chain.revision + 1;
    if (!this.chain.add(revision, checksum))
      throw new SnapshotPartError(
        `found the record of revision ${revision} where revision ${expected} was expected`,
      );
    if (!hasKey) return;
    // Count the keys that exist. In the compacted part there is one record for each key. Elsewhere, version 1 creates a
    // key, and only an existing key can be deleted.
    if (revision <= this.about.missing.gapsUntil) this.keyCount += isPut ? 1 : 0;
    else if (!isPut) this.keyCount -= 1;
    else if (keyVersion === 1) this.keyCount += 1;
  }
}
