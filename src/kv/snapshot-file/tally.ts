import type { Codec } from "../../xdr/index.ts";
import { StoreRecordKind, storeStateItemCodec } from "../gen/store.ts";
import { changeCodec } from "../record-format/change-codec.ts";
import { isLeap } from "../record-format/leap.ts";
import { RecordChain } from "../record-format/record-chain.ts";
import { checksumOf, SealError, unseal } from "../record-format/record-codec.ts";
import { SnapshotPartError } from "./errors.ts";
import type { SnapshotAbout } from "./header.ts";

/**
 * Counts and checks the items of a snapshot in the order of the file: first all state items, then the records.
 */
export class SnapshotTally {
  private readonly about: SnapshotAbout;
  private readonly chain: RecordChain;
  private stateItemsSum = 0;
  private stateItemCount = 0;
  private keyCount = 0;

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

  get hasAllStateItems(): boolean {
    return this.stateItemCount === this.about.stateItems;
  }

  get isComplete(): boolean {
    return this.hasAllStateItems && this.chain.revision === this.about.revision;
  }

  /** @throws SnapshotPartError */
  add(item: Uint8Array): void {
    if (this.hasAllStateItems) this.addRecord(item);
    else this.addStateItem(item);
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

  private addStateItem(item: Uint8Array): void {
    unsealed(storeStateItemCodec, item, `session ${this.stateItemCount + 1}`);
    this.stateItemCount += 1;
    this.stateItemsSum += checksumOf(item);
  }

  private addRecord(item: Uint8Array): void {
    const expected = this.chain.revision + 1;
    const {
      kind,
      recordRevision: revision,
      keyVersion,
      key,
    } = unsealed(changeCodec, item, `the record of revision ${expected}`);
    if (!this.chain.add(revision, checksumOf(item)))
      throw new SnapshotPartError(
        `found the record of revision ${revision} where revision ${expected} was expected`,
      );
    if (isLeap({ key })) return;
    const isPut = kind === StoreRecordKind.STORE_PUT;
    // Count the keys that exist. In the compacted part there is one record for each key. Elsewhere, version 1 creates a
    // key, and only an existing key can be deleted.
    if (revision <= this.about.missing.gapsUntil) this.keyCount += isPut ? 1 : 0;
    else if (!isPut) this.keyCount -= 1;
    else if (keyVersion === 1) this.keyCount += 1;
  }
}

function unsealed<T>(codec: Codec<T>, item: Uint8Array, name: string): T {
  try {
    return unseal(codec, item);
  } catch (error) {
    if (error instanceof SealError) throw new SnapshotPartError(`${name} is damaged: ${error.message}`);
    throw error;
  }
}
