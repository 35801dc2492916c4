import { checksumOf } from "../../../record-format/record-codec.ts";

/** Maps state item ids to their encoded and checksummed state, or to null for a removed state item. */
export type SealedStateItems = ReadonlyMap<string, Uint8Array | null>;

/**
 * The sum of the checksums of all state items. A state item's own checksum cannot reveal that it is missing or stale,
 * and a server that has lost a client's session could apply a write twice.
 */
export class StateItemSum {
  private readonly checksums = new Map<string, number>();
  private sum = 0;

  /** The current sum. A double holds the sum of 131,072 checksums of 32 bits exactly. */
  get value(): number {
    return this.sum;
  }

  ids(): Iterable<string> {
    return this.checksums.keys();
  }

  /** Returns the sum that would result from `changes`, without applying them. */
  after(changes: SealedStateItems): number {
    let sum = this.sum;
    for (const [id, item] of changes) {
      sum += (item === null ? 0 : checksumOf(item)) - (this.checksums.get(id) ?? 0);
    }
    return sum;
  }

  change(changes: SealedStateItems): void {
    this.sum = this.after(changes);
    for (const [id, item] of changes) {
      if (item === null) this.checksums.delete(id);
      else this.checksums.set(id, checksumOf(item));
    }
  }
}
