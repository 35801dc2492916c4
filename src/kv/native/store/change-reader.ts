/**
 * Reads changes and pairs by the revision of their record.
 *
 * Tested in `test/kv/native/store/` and `test/kv/native/cluster/cold-reads.test.ts`.
 */

import { LruCache } from "../../../base/lru-cache.ts";
import { XdrError, type XdrWriter } from "../../../xdr/index.ts";
import { KV_VALUE_MAX, kvPairCodec } from "../../gen/kv.ts";
import type { Pair } from "../../protocol/model/pairs.ts";
import { copyOf } from "../../record-format/byte-views.ts";
import { type Change, changeCodec } from "../../record-format/change-codec.ts";
import { LEAP_MIN, mayBeLeap } from "../../record-format/leap.ts";
import { CHECKSUM_BYTES, decodeBody } from "../../record-format/record-codec.ts";
import { COLD_BATCH_RECORDS } from "../policy.ts";
import { lastRevisionUpTo, pairOf } from "./change.ts";
import type { ColdReads, ExpectedRecords } from "./cold/cold-reads.ts";
import { StoreDamagedError } from "./format/errors.ts";
import { copyPair, writePair } from "./format/wire-pair.ts";
import type { RecentRecords } from "./recent-records.ts";
import type { RecordCache } from "./record-cache.ts";
import { recordOrDamaged, requireRecord } from "./recover-store.ts";

/** Metadata reads verify the checksum of records up to this size, which fit in the page that is read anyway. */
const CHECKED_BYTES_MAX = 4096;
/** The record size from which its metadata is cached, because fetching the record would dominate a listing's cost. */
const LARGE_RECORD_BYTES = 32 << 10;
const LARGE_RECORDS_REMEMBERED = 8_192;
const POSITIONS_REMEMBERED = 256;
/** A placeholder for values whose length is needed, but whose content is not. */
const BLANK = new Uint8Array(KV_VALUE_MAX);

/** Where a record stands in its transaction: the results of `firstWith` and `lastUpTo`. */
interface Position {
  readonly first: number;
  readonly lastVisible: number;
}

/**
 * Reads changes by revision: from memory until they have been checkpointed, and from disk afterwards.
 *
 * Only reads of pairs use the cache. The key index has shown that their records exist, whereas the cache may still hold
 * a record that compaction has removed.
 *
 * Within `ColdReads.attempt`, any read can throw `RecordsNeeded`.
 */
export class ChangeReader {
  /** The path of the store's file, for error messages. */
  readonly path: string;
  private readonly records: ColdReads;
  private readonly cache: RecordCache;
  /** Caches the metadata of large records, because the LMDB binding can only copy whole records. */
  private readonly largeMetadata = new LruCache<number, Omit<Pair, "key">>(LARGE_RECORDS_REMEMBERED);
  /** Caches the positions of records on disk, because a client often reads many keys at one revision. */
  private readonly positions = new LruCache<number, Position>(POSITIONS_REMEMBERED);
  private readonly recent: () => RecentRecords;
  private readonly oldest: () => number;

  constructor(records: ColdReads, cache: RecordCache, recent: () => RecentRecords, oldest: () => number) {
    this.path = records.path;
    this.records = records;
    this.cache = cache;
    this.recent = recent;
    this.oldest = oldest;
  }

  /** From this revision on, all changes are in memory. */
  get firstInMemory(): number {
    return this.recent().firstRevision;
  }

  /** Announces the records that are about to be read, so that a cold store can load them together. 0 is ignored. */
  expect(records: ExpectedRecords): void {
    this.records.expect(() => this.onDisk(records(), false));
  }

  /**
   * Like `expect`, for reads of pairs, which need no record that is in the cache. Only the first attempt relies on that,
   * because each attempt can push further records out of the cache.
   */
  expectPairs(records: ExpectedRecords): void {
    this.records.expect(() => this.onDisk(records(), this.records.current === undefined));
  }

  private *onDisk(revisions: Iterable<number>, usesCache: boolean): Generator<number> {
    for (const revision of revisions) {
      if (revision === 0 || revision >= this.firstInMemory) continue;
      if (!usesCache || this.cache.get(revision) === undefined) yield revision;
    }
  }

  /**
   * Returns the change at `revision`, or undefined if its record does not exist or has been removed.
   * @throws StoreDamagedError
   */
  at(revision: number): Change | undefined {
    const recent = this.recent().at(revision);
    if (recent !== undefined) return recent;
    // Copy a view, because `records.record` allocates a buffer for each record, which costs more than reading it.
    const item = this.records.view(revision);
    return item === undefined ? undefined : recordOrDamaged(copyOf(item), this.path, revision);
  }

  /**
   * Returns the key-value pair that was written at `revision`. The record must exist.
   * @throws StoreDamagedError
   */
  pairAt(revision: number): Pair {
    const recent = this.recent().at(revision);
    if (recent !== undefined) return pairOf(recent);
    const cached = this.cache.get(revision);
    if (cached !== undefined) return decodeBody(kvPairCodec, copyOf(cached));
    return pairOf(this.decoded(copyOf(this.sealedAt(revision)), revision));
  }

  /**
   * Encodes the pair that was written at `revision` as a kv_pair, without decoding its record.
   * @returns the combined size of the key and value
   * @throws StoreDamagedError
   */
  writePairAt(writer: XdrWriter, revision: number): number {
    const cached = this.cache.get(revision);
    return cached === undefined ? writePair(writer, this.sealedAt(revision)) : copyPair(writer, cached);
  }

  /**
   * Like `pairAt` without a copy: valid until the next read or change.
   * @throws StoreDamagedError
   */
  peekAt(revision: number): Pair {
    const cached = this.cache.get(revision);
    if (cached !== undefined) return decodeBody(kvPairCodec, cached);
    return pairOf(this.decoded(this.sealedAt(revision), revision));
  }

  /**
   * Returns a record that must exist, without verifying its checksum, which would mean reading the whole value. Only
   * the length of its value may be used. The result is valid until the next read.
   * @throws StoreDamagedError
   */
  glance(revision: number): Change {
    return this.records.current?.outlineOf(revision) ?? this.outlined(this.viewOf(revision), revision);
  }

  /** Decodes a record whose value is not needed. A read that waits for the disk does not keep a large value. */
  private outlined(item: Uint8Array, revision: number): Change {
    const change = this.decoded(item, revision);
    if (item.length > CHECKED_BYTES_MAX)
      this.records.current?.keepOutline(revision, {
        ...change,
        key: Uint8Array.from(change.key),
        value: BLANK.subarray(0, change.value.length),
      });
    return change;
  }

  /**
   * Returns a pair for its metadata. Only the length of its value may be used. The checksum covers the value, so a
   * large record is checked against the key index and its own length instead.
   * @throws StoreDamagedError
   */
  metadataAt(revision: number, key: Uint8Array): Pair {
    const cached = this.cache.get(revision);
    if (cached !== undefined) return { ...decodeBody(kvPairCodec, cached), key };
    const remembered = this.largeMetadata.get(revision);
    if (remembered !== undefined) return { ...remembered, key };
    const outline = this.records.current?.outlineOf(revision);
    if (outline !== undefined) return pairOf(outline);
    const item = this.viewOf(revision);
    const change = this.outlined(
      item.length <= CHECKED_BYTES_MAX ? this.verified(item, revision) : item,
      revision,
    );
    if (change.recordRevision !== revision || Buffer.compare(change.key, key) !== 0)
      throw new StoreDamagedError(this.path, revision, "the record does not match the key index");
    // Name the fields, because rest and spread syntax would be a large part of a listing's CPU time.
    const { value, createRevision, modRevision, keyVersion } = pairOf(change);
    if (item.length >= LARGE_RECORD_BYTES) {
      const blank = BLANK.subarray(0, value.length);
      this.largeMetadata.set(revision, { value: blank, createRevision, modRevision, keyVersion });
    }
    return { key, value, createRevision, modRevision, keyVersion };
  }

  /** Returns a record that must exist. It is verified, and valid until the next read or change. */
  private sealedAt(revision: number): Uint8Array {
    return this.verified(this.viewOf(revision), revision);
  }

  /** Verifies a record and offers it to the cache, unless it has never left memory. */
  private verified(item: Uint8Array, revision: number): Uint8Array {
    if (revision >= this.firstInMemory) return item;
    requireRecord(item, this.path, revision);
    this.cache.offer(revision, item);
    return item;
  }

  private viewOf(revision: number): Uint8Array {
    const recent = this.recent();
    const item = revision < recent.firstRevision ? this.records.view(revision) : recent.sealedAt(revision);
    if (item === undefined) throw new StoreDamagedError(this.path, revision, "the record is missing");
    return item;
  }

  private decoded(item: Uint8Array, revision: number): Change {
    try {
      return decodeBody(changeCodec, item.subarray(CHECKSUM_BYTES));
    } catch (error) {
      if (!(error instanceof XdrError)) throw error;
      throw new StoreDamagedError(this.path, revision, `the record is damaged: ${error.message}`);
    }
  }

  /**
   * The latest client-visible revision up to `revision`, which must have been reached. Revisions in the
   * middle of a transaction are not visible.
   * @throws StoreDamagedError
   */
  lastUpTo(revision: number): number {
    return this.positionOf(revision)?.lastVisible ?? this.leapOver(revision) ?? revision;
  }

  private positionOf(revision: number): Position | undefined {
    const isKeptOnDisk = revision < this.firstInMemory && revision >= this.oldest();
    const known = isKeptOnDisk ? this.positions.get(revision) : undefined;
    if (known !== undefined) return known;
    const change = revision === 0 ? undefined : this.at(revision);
    if (change === undefined) return undefined;
    const position = {
      first: revision - (change.together?.before ?? 0),
      lastVisible: lastRevisionUpTo(change),
    };
    if (isKeptOnDisk) this.positions.set(revision, position);
    return position;
  }

  /**
   * If a restore skipped `revision`, returns the revision at which the gap ends (see `record-format/leap.ts`). The store's
   * content is the same on both sides of the gap. Otherwise returns undefined.
   * Compacted history is ignored, because each server removes those records at its own pace, including the record of
   * the oldest revision.
   */
  leapOver(revision: number): number | undefined {
    const last = this.firstInMemory - 1;
    if (revision <= this.oldest() || revision >= last || last < LEAP_MIN) return undefined;
    if (this.positions.get(revision) !== undefined) return undefined;
    const { revision: next } = this.firstOnDisk(revision);
    return next !== revision && next <= last && mayBeLeap(next) ? next : undefined;
  }

  /** Returns the last revision before the gap that a restore has left around `revision`. See `leapOver`. */
  lastBeforeGap(revision: number): number {
    const leap = this.leapOver(revision);
    let before = this.oldest();
    let inGap = revision;
    while (inGap - before > 1) {
      const middle = before + Math.floor((inGap - before) / 2);
      if (this.leapOver(middle) === leap) inGap = middle;
      else before = middle;
    }
    return before;
  }

  /** Finds the first checkpointed record from `revision` on. If there is none, it returns `firstInMemory`. */
  firstOnDisk(revision: number): { readonly revision: number; readonly bytes: number } {
    let found = { revision: this.firstInMemory, bytes: 0 };
    const take = (next: number, item: Uint8Array): boolean => {
      found = { revision: next, bytes: item.length };
      return false;
    };
    this.records.scan(revision, this.firstInMemory - 1, take, 1);
    return found;
  }

  /**
   * Returns the revision of the first change in the transaction that contains `revision`.
   * @throws StoreDamagedError
   */
  firstWith(revision: number): number {
    return this.positionOf(revision)?.first ?? revision;
  }

  /**
   * Calls `visit` for each change from `first` to `last`, in order, until it returns false. The range must
   * not reach into compacted history. A change is valid only during its call of `visit`.
   * @throws StoreDamagedError
   */
  scan(first: number, last: number, visit: (change: Change) => boolean): void {
    const recent = this.recent();
    let next = first;
    let goesOn = true;
    const lastOnDisk = Math.min(last, recent.firstRevision - 1);
    if (next <= lastOnDisk) {
      const visitRecord = (revision: number, item: Uint8Array): boolean => {
        if (revision !== next && !mayBeLeap(revision)) return false;
        next = revision + 1;
        goesOn = visit(recordOrDamaged(item, this.path, revision));
        return goesOn;
      };
      this.records.scan(next, lastOnDisk, visitRecord, COLD_BATCH_RECORDS);
    }
    if (goesOn && next <= lastOnDisk) throw new StoreDamagedError(this.path, next, "the record is missing");
    for (; goesOn && next <= last; next++) goesOn = visit(recent.at(next)!);
  }
}
