import type { StoreHistory } from "../../../gen/store.ts";
import { mayBeLeap } from "./leap.ts";
import { StoreHash } from "./store-hash.ts";

/**
 * The revision up to which compaction may have removed records, and the hash of the full history up to there.
 */
export type Gaps = Pick<StoreHistory, "gapsUntil" | "hashLow" | "hashHigh">;

/** What compaction has removed from a store or its snapshot. */
export type MissingHistory = Gaps &
  Pick<StoreHistory, "compacted" | "purgedUntil"> & {
    /** Up to here nothing is left to be removed. Default: nobody knows. */
    readonly cleaned?: number;
  };

/** Nothing was compacted. */
export const NOTHING_MISSING: MissingHistory = {
  compacted: 0,
  gapsUntil: 0,
  purgedUntil: 0,
  ...new StoreHash().state,
};
export const WHOLE_HISTORY: StoreHistory = {
  ...NOTHING_MISSING,
  cleaned: 0,
  recordBytes: 0,
  records: 0,
  recordsXor: 0,
};

/**
 * Whether somebody who has all records up to `revision` of one snapshot can go on with another one, without
 * missing a deletion.
 */
export function knowsDeletions(of: MissingHistory, revision: number, other: MissingHistory): boolean {
  return other.purgedUntil <= Math.max(of.purgedUntil, revision);
}

/**
 * Follows the records in the order of their revisions, with the store's hash, and notices when one is missing
 * where none may be. Where records may be missing there is no hash; after that it goes on as if all had been
 * there.
 */
export class RecordChain {
  private readonly gaps: Gaps;
  private at: number;
  private rolling: StoreHash;

  /** @param revision  of the last record that is known, with the hash of all up to there */
  constructor(gaps: Gaps, revision: number = 0, hash: StoreHash = new StoreHash()) {
    this.gaps = gaps;
    this.at = revision;
    this.rolling = hash.copy();
  }

  /** Of the last record that came. */
  get revision(): number {
    return this.at;
  }

  /** Of all records up to `revision`, unless there may be gaps. */
  get hash(): StoreHash {
    return this.rolling;
  }

  /** Records may be missing before the next one. */
  get isInGaps(): boolean {
    return this.at < this.gaps.gapsUntil;
  }

  /** The next record. Returns false, and takes nothing in, when one before it is missing. */
  add(revision: number, checksum: number): boolean {
    if (revision <= this.gaps.gapsUntil) {
      if (revision <= this.at) return false;
      this.at = revision;
      if (revision === this.gaps.gapsUntil) this.rolling = StoreHash.of(this.gaps);
      return true;
    }
    const next = Math.max(this.at, this.gaps.gapsUntil) + 1;
    if (revision !== next && !(revision > next && mayBeLeap(revision))) return false;
    if (this.isInGaps) this.rolling = StoreHash.of(this.gaps);
    this.rolling.add(checksum);
    this.at = revision;
    return true;
  }
}
