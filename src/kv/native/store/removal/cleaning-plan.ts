import type { Steps } from "../../../../base/steps.ts";
import type { StoreHistory } from "../../../gen/store.ts";
import { type Gaps, RecordChain } from "../../../record-format/record-chain.ts";
import { checksumOf } from "../../../record-format/record-codec.ts";
import { StoreHash } from "../../../record-format/store-hash.ts";
import { REMOVAL_LIST_RECORDS, REMOVAL_STEP_RECORDS } from "../../policy.ts";
import type { ColdReads } from "../cold/cold-reads.ts";
import { REMOVING } from "../cold/disk-queue.ts";
import { StoreDamagedError } from "../format/errors.ts";
import { keyOfRecord } from "../format/wire-pair.ts";
import { visitChangedKeys } from "../index/changed-keys.ts";
import type { KeyIndex } from "../index/key-index.ts";
import { requireRecord } from "../recover-store.ts";
import type { HashMarks } from "./hash-marks.ts";
import { RemovalList } from "./removal-list.ts";

/** The most that one step scans, even if it is urgent: writers wait for its end, and the disk may be slow. */
const SLICE_BYTES = 1 << 20;
/** Visiting this many keys in the index costs about as much as scanning one record. */
const KEYS_PER_RECORD = 16;

export interface CleaningSources {
  readonly records: ColdReads;
  readonly index: KeyIndex;
  readonly marks: HashMarks;
}

/**
 * Lists the records that were superseded within a range of revisions, and finds the store's hash at its end.
 *
 * A scan of the range yields both. If the hash is known at a later revision, and the range is long in relation to the
 * number of keys, a walk through the key index replaces the scan up to there.
 */
export class CleaningPlan {
  readonly list: RemovalList;
  /** The list has all records on disk that were superseded up to this revision. */
  horizon: number;
  private readonly sources: CleaningSources;
  private readonly end: number;
  private readonly chain: RecordChain;
  private walk: Steps<void> | undefined;

  /** @param end the end of the range, which begins after `history.cleaned`. The plan ends earlier if its list is full. */
  constructor(sources: CleaningSources, history: StoreHistory, end: number) {
    const { records, index, marks } = sources;
    const { cleaned, gapsUntil } = history;
    this.sources = sources;
    this.end = end;
    this.horizon = cleaned;
    this.list = new RemovalList(records, gapsUntil);
    marks.forgetUpTo(gapsUntil);
    // Each revision supersedes at most one record, so the walk cannot overfill the list.
    const mark = marks.latestUpTo(Math.min(end, cleaned + REMOVAL_LIST_RECORDS));
    if (mark !== undefined && index.size <= KEYS_PER_RECORD * (mark.revision - cleaned)) {
      this.chain = new RecordChain(history, mark.revision, mark.hash);
      this.walk = this.walkUpTo(mark.revision);
    } else {
      this.chain = new RecordChain(history, gapsUntil, StoreHash.of(history));
    }
  }

  get isComplete(): boolean {
    return this.walk === undefined && (this.horizon === this.end || this.list.isFull);
  }

  /** The gaps that the store must declare before it removes any record on the list. */
  get gaps(): Gaps {
    return { gapsUntil: this.chain.revision, ...this.chain.hash.state };
  }

  /**
   * Continues a plan that is not complete. Rejects with StoreDamagedError.
   * @param scale see `StepTerms`
   * @returns the estimated size of the records that a scan has listed
   */
  async step(scale: number): Promise<number> {
    for (let slices = 0; slices < scale && this.walk !== undefined; slices++)
      if (this.walk.next().done) this.walk = undefined;
    if (this.walk !== undefined || this.isComplete) return 0;
    return this.scanSlice(scale * REMOVAL_STEP_RECORDS);
  }

  private *walkUpTo(revision: number): Steps<void> {
    const { index } = this.sources;
    yield* visitChangedKeys(index, this.horizon, (ref) => {
      const successor = Math.abs(index.changeAt(ref, revision));
      if (successor > this.horizon) this.listRecordsBefore(ref, successor);
    });
    this.horizon = revision;
  }

  private async scanSlice(recordsMax: number): Promise<number> {
    const { chain, end } = this;
    const { records, index } = this.sources;
    /** Maps the ref of each scanned key to the revision of its last record in this slice. */
    const successors = new Map<number, number>();
    let scanned = this.horizon;
    let count = 0;
    let bytes = 0;
    let isFull = false;
    const visit = (revision: number, item: Uint8Array): boolean => {
      requireRecord(item, records.path, revision);
      const key = keyOfRecord(item);
      if (revision > chain.revision && !chain.add(revision, checksumOf(item)))
        throw new StoreDamagedError(records.path, chain.revision + 1, "the record is missing");
      successors.set(index.find(key), revision);
      scanned = revision;
      count += 1;
      bytes += item.length;
      isFull = count >= recordsMax || bytes >= SLICE_BYTES;
      return !isFull;
    };
    await records.read(REMOVING, () => records.scan(scanned + 1, end, visit));
    let listed = 0;
    for (const [ref, successor] of successors) listed += this.listRecordsBefore(ref, successor);
    this.horizon = isFull ? scanned : end;
    // A record is usually as large as its successor.
    return listed === 0 ? 0 : (listed * bytes) / count;
  }

  /** Lists the records of a key that were superseded after the horizon, up to its record `successor`. Returns their number. */
  private listRecordsBefore(ref: number, successor: number): number {
    const replaced = this.sources.index.replacedIn(ref, this.horizon, successor);
    // The list takes ascending revisions fastest.
    for (let at = replaced.length - 1; at >= 0; at--) this.list.add(replaced[at]!);
    return replaced.length;
  }
}
