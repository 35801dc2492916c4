import type { StoreHistory } from "../gen/store.ts";
import { mayBeLeap } from "./leap.ts";
import { StoreHash } from "./store-hash.ts";

/**
 * The revision up to which compaction may have removed records, and the hash of the full history up to there.
 */
export type Gaps = Pick<StoreHistory, "gapsUntil" | "hashLow" | "hashHigh">;

/** What compaction has removed from a store or its snapshot. */
export type MissingHistory = Gaps &
  Pick<StoreHistory, "compacted" | "purgedUntil"> & {
    /** The revision up to which all obsolete records have been removed, if it is known. */
    readonly cleaned?: number;
  };

/** The `MissingHistory` of a store that was never compacted. */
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
 * Returns whether a receiver that has the records of the snapshot `of` up to `revision` can resume from the snapshot
 * `other` without missing a deletion.
 */
export function knowsDeletions(of: MissingHistory, revision: number, other: MissingHistory): boolean {
  return other.purgedUntil <= Math.max(of.purgedUntil, revision);
}

/**
 * Checks that records arrive in revision order without gaps, and computes the store's hash from them. Gaps are allowed
 * in compacted history. The hash is not computed there, and resumes from its saved state afterwards.
 */
export class RecordChain {
  private readonly gaps: Gaps;
  private at: number;
  private rolling: StoreHash;

  /** Starts the chain after `revision`. `hash` must cover all records up to that revision. */
  constructor(gaps: Gaps, revision: number = 0, hash: StoreHash = new StoreHash()) {
    this.gaps = gaps;
    this.at = revision;
    this.rolling = hash.copy();
  }

  /** The revision of the last record that was added. */
  get revision(): number {
    return this.at;
  }

  /** The hash of all records up to `revision`. It is not valid while `isInGaps` is true. */
  get hash(): StoreHash {
    return this.rolling;
  }

  /** Whether the chain is still in compacted history, where records may be missing. */
  get isInGaps(): boolean {
    return this.at < this.gaps.gapsUntil;
  }

  /** Adds the next record. Returns false and changes nothing if it is out of order or an earlier record is missing. */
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
