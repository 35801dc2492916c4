import type { Steps } from "../../../base/steps.ts";
import type { Codec } from "../../../xdr/index.ts";
import { type StoreHistory, type StoreOrigin, storeStateItemCodec } from "../../gen/store.ts";
import { type Change, changeCodec } from "../../record-format/change-codec.ts";
import type { HashKey } from "../../record-format/key-hash.ts";
import { RecordChain, WHOLE_HISTORY } from "../../record-format/record-chain.ts";
import { checksumOf, isWhole, revisionOf, SealError, unseal } from "../../record-format/record-codec.ts";
import { StoreHash } from "../../record-format/store-hash.ts";
import { stateAfter } from "./change.ts";
import { StoreDamagedError, StoreTooLargeError } from "./format/errors.ts";
import { type MetaItem, metaItemCodec, StoreFormatError } from "./format/meta-item.ts";
import type { RecordStore } from "./format/record-store.ts";
import { StateItemSum } from "./format/state-item-sum.ts";
import type { KeyImage } from "./index/key-image.ts";
import { KeyIndex } from "./index/key-index.ts";
import { HashMarks } from "./removal/hash-marks.ts";

/** What the last checkpoint holds. */
export interface RecoveredStore {
  readonly index: KeyIndex;
  readonly hash: StoreHash;
  readonly marks: HashMarks;
  readonly revision: number;
  /** The revision of the saved key index that was loaded, or 0 if the index was rebuilt from the records. */
  readonly imageRevision: number;
  /** The checkpoint's position in the log. All fields are 0 if there is no checkpoint yet. */
  readonly position: {
    readonly logId: number;
    readonly appliedIndex: number;
    readonly appliedTerm: number;
    readonly logTimeMs: number;
  };
  /** The checkpoint's origin if it was received as a snapshot, or null if this server wrote it. */
  readonly origin: StoreOrigin | null;
  readonly stateItems: { readonly id: Uint8Array; readonly state: Uint8Array }[];
  readonly stateItemSum: StateItemSum;
  /** The checkpoint's metadata, with the record totals that recovery has computed. */
  readonly meta: MetaItem;
}

/** The name of the `store_meta` item in error messages. */
export const META_ITEM = "the item with the key 1 of the database meta";

/** Limits on the reads in one step of recovery. They are small, because the disk may be slow. */
const STEP_BYTES = 256 << 10;
const STEP_LOOKUPS = 64;

const NOTHING: MetaItem = {
  logId: 0,
  appliedIndex: 0,
  appliedTerm: 0,
  revision: 0,
  logTimeMs: 0,
  storeHash: new StoreHash().value,
  stateItemsSum: 0,
  origin: null,
  history: WHOLE_HISTORY,
};

export interface RecoveryOptions {
  /** The memory limit for the key index. Default: unlimited. */
  readonly indexLimitBytes?: number | undefined;
  /** The size of the record cache. The default is small, for stores that serve no clients. */
  readonly cacheBytes?: number | undefined;
  /** The key for the index's hash function. See `KeyIndex`. */
  readonly hashKey?: HashKey | undefined;
  /** The minimum number of deleted keys that justifies a scan to purge them. Default: see `DeletionPurger`. */
  readonly purgedMin?: number | undefined;
  /** A saved image of the index. Default: the index is rebuilt from all records. */
  readonly image?: KeyImage | undefined;
}

/** A rebuilt key index, with the hash and totals of the records that it covers. */
interface Indexed {
  readonly index: KeyIndex;
  readonly chain: RecordChain;
  readonly marks: HashMarks;
  readonly history: StoreHistory;
}

/**
 * Rebuilds the key index from all records, and checks each of them and their hash. With an image of the
 * index, this applies only to later records.
 *
 * @throws StoreDamagedError, StoreTooLargeError
 */
export function* recoverStore(records: RecordStore, options: RecoveryOptions): Steps<RecoveredStore> {
  const { indexLimitBytes = Number.POSITIVE_INFINITY, hashKey, image } = options;
  const meta = readMeta(records);
  const later = yield* indexFrom(image, records, meta, indexLimitBytes);
  const { index, chain, marks, history } =
    later ?? (yield* indexAll(emptyIndex(image, hashKey), records, meta, indexLimitBytes));
  const { hash } = chain;
  if (hash.value !== meta.storeHash) {
    throw new StoreDamagedError(records.path, null, "the records do not match the checkpoint's hash");
  }
  const { logId, appliedIndex, appliedTerm, logTimeMs } = meta;
  return {
    index,
    hash,
    marks,
    revision: meta.revision,
    imageRevision: later === undefined ? 0 : image!.revision,
    position: { logId, appliedIndex, appliedTerm, logTimeMs },
    origin: meta.origin,
    ...readStateItems(records, meta),
    meta: { ...meta, history },
  };
}

/**
 * Builds the index from a saved image and the later records. Returns undefined if there is no image, or if it does not
 * match the store's history.
 */
function* indexFrom(
  image: KeyImage | undefined,
  records: RecordStore,
  meta: MetaItem,
  limitBytes: number,
): Steps<Indexed | undefined> {
  if (image === undefined || image.until > meta.revision) return undefined;
  // The saved index is unusable after a snapshot, whose record sizes have not been counted. It is also unusable if
  // later deletions were purged, since it would still contain those keys.
  if (meta.origin !== null || image.revision < meta.history.purgedUntil) return undefined;
  const { index, revision, recordBytes } = image;
  yield* forgetRemoved(index, records, meta.history);
  const chain = new RecordChain(meta.history, revision, StoreHash.of(image));
  // Up to `gapsUntil`, the chain does not verify the image's hash.
  const marks = new HashMarks(image.marks);
  marks.forgetUpTo(meta.history.gapsUntil);
  const { bytes } = yield* readInto({ index, chain, marks }, records, meta.revision, limitBytes);
  if (chain.revision !== meta.revision || chain.hash.value !== meta.storeHash) return undefined;
  // The metadata of a store that was never compacted lacks the total record size, so compute it.
  const isWhole = meta.history.compacted === 0 && meta.history.gapsUntil === 0;
  const history = isWhole ? { ...meta.history, recordBytes: recordBytes + bytes } : meta.history;
  return { index, chain, marks, history };
}

/**
 * Returns an index to rebuild from all records. It replaces the index of an unusable image, because the callers still
 * refer to the image, and two indexes may not fit in memory.
 */
function emptyIndex(unusable: KeyImage | undefined, hashKey: HashKey | undefined): KeyIndex {
  const index = new KeyIndex(hashKey);
  if (unusable !== undefined) unusable.index = index;
  return index;
}

/** Drops the history and deleted keys that were removed after the image was saved, to free memory for newer keys. */
function* forgetRemoved(
  index: KeyIndex,
  records: RecordStore,
  { cleaned, purgedUntil }: StoreHistory,
): Steps<void> {
  if (cleaned === 0) return;
  const deleted: number[] = [];
  index.walkDeleted(new Uint8Array(0), (ref) => {
    if (index.entries.recordRevision(ref) <= purgedUntil) deleted.push(ref);
    return true;
  });
  for (const [at, ref] of deleted.entries()) {
    const revision = index.entries.recordRevision(ref);
    if (records.record(revision) === undefined) index.remove(ref, revision);
    if (at % STEP_LOOKUPS === 0) yield;
  }
  index.forgetReplacedUpTo(cleaned);
}

function* indexAll(
  index: KeyIndex,
  records: RecordStore,
  meta: MetaItem,
  limitBytes: number,
): Steps<Indexed> {
  const chain = new RecordChain(meta.history);
  const marks = new HashMarks();
  const { count, bytes, xor } = yield* readInto({ index, chain, marks }, records, meta.revision, limitBytes);
  if (chain.revision !== meta.revision) throw missing(records, chain.revision + 1);
  const { records: noted, recordsXor } = meta.history;
  const areAll = noted === 0 || (noted === count && recordsXor === xor);
  if (!areAll)
    throw new StoreDamagedError(records.path, null, "records that compaction should have kept are missing");
  const history = { ...meta.history, recordBytes: bytes, records: count, recordsXor: xor };
  return { index, chain, marks, history };
}

/** Verifies and indexes the records after `chain.revision`. Stops at `last`, or at the first missing record. */
function* readInto(
  { index, chain, marks }: Omit<Indexed, "history">,
  records: RecordStore,
  last: number,
  limitBytes: number,
): Steps<{ readonly count: number; readonly bytes: number; readonly xor: number }> {
  let count = 0;
  let bytes = 0;
  let xor = 0;
  let stepEnd = 0;
  const take = (revision: number, item: Uint8Array): boolean => {
    const change = recordOrDamaged(item, records.path, revision);
    if (!chain.add(revision, checksumOf(item))) return false;
    count += 1;
    bytes += item.length;
    xor ^= checksumOf(item);
    const hash = index.hashOf(change.key);
    const ref = index.find(change.key, hash);
    // Skip a change that the key index already contains, which can happen if the index was loaded from disk.
    if (ref === 0 || index.entries.recordRevision(ref) < revision)
      index.change(change.key, ref, stateAfter(change, item.length), hash);
    if (index.bytes > limitBytes) throw new StoreTooLargeError(records.path);
    return bytes < stepEnd;
  };
  while (bytes >= stepEnd) {
    stepEnd = bytes + STEP_BYTES;
    records.scan(chain.revision + 1, last, take);
    if (!chain.isInGaps) marks.note(chain);
    yield;
  }
  return { count, bytes, xor: xor >>> 0 };
}

/** @throws StoreDamagedError when the item is not the record of `revision` */
export function recordOrDamaged(item: Uint8Array, path: string, revision: number): Change {
  const record = unsealOrDamaged(changeCodec, item, path, revision);
  if (record.recordRevision === revision) return record;
  throw new StoreDamagedError(
    path,
    revision,
    `the record of revision ${record.recordRevision} is in its place`,
  );
}

/**
 * Verifies a record's checksum and revision, which is much faster than decoding it.
 * @throws StoreDamagedError
 */
export function requireRecord(item: Uint8Array, path: string, revision: number): void {
  // Decoding throws the error that describes the damage.
  if (!(isWhole(item) && revisionOf(item) === revision)) recordOrDamaged(item, path, revision);
}

/**
 * Verifies an item's checksum and decodes it.
 * @param which identifies the item in an error: a record's revision, or a description
 * @throws StoreDamagedError instead of SealError
 */
export function unsealOrDamaged<T>(
  codec: Codec<T>,
  item: Uint8Array,
  path: string,
  which: number | string,
): T {
  try {
    return unseal(codec, item);
  } catch (error) {
    if (!(error instanceof SealError)) throw error;
    const [revision, what] = typeof which === "number" ? [which, "the record"] : [null, which];
    throw new StoreDamagedError(path, revision, `${what} is damaged: ${error.message}`);
  }
}

function readMeta(records: RecordStore): MetaItem {
  const item = records.meta();
  if (item === undefined) return NOTHING;
  try {
    return unsealOrDamaged(metaItemCodec, item, records.path, META_ITEM);
  } catch (error) {
    if (!(error instanceof StoreFormatError)) throw error;
    throw new StoreDamagedError(records.path, null, error.message);
  }
}

function readStateItems(
  records: RecordStore,
  { stateItemsSum }: MetaItem,
): Pick<RecoveredStore, "stateItems" | "stateItemSum"> {
  const items = records.stateItems();
  const stateItems: { id: Uint8Array; state: Uint8Array }[] = [];
  for (const [key, item] of items) {
    const id = Buffer.from(key, "latin1");
    const name = `the session ${id.toString("hex")}`;
    const stateItem = unsealOrDamaged(storeStateItemCodec, item, records.path, name);
    if (Buffer.compare(stateItem.id, id) !== 0)
      throw new StoreDamagedError(records.path, null, `${name} is stored under the wrong id`);
    stateItems.push(stateItem);
  }
  const stateItemSum = new StateItemSum();
  stateItemSum.change(items);
  if (stateItemSum.value === stateItemsSum) return { stateItems, stateItemSum };
  throw new StoreDamagedError(records.path, null, "the sessions do not match the checkpoint");
}

function missing(records: RecordStore, revision: number): StoreDamagedError {
  return new StoreDamagedError(records.path, revision, "the record is missing");
}
