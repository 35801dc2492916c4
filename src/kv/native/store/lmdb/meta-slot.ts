/**
 * Where a checkpoint's meta item is kept (`idl/store.x`). Releases up to 0.4.0 cannot read split records, and might
 * notice only after they have started. So while the file has such records, these releases find a format that they refuse.
 */
import { STORE_SPLIT_FORMAT, storeMetaCodec } from "../../../gen/store.ts";
import { seal } from "../../../record-format/record-codec.ts";
import type { LmdbEnvironment } from "./lmdb-environment.ts";
import { hasPieces } from "./split-records.ts";

const USUAL_KEY = Buffer.from([1]);
const MOVED_KEY = Buffer.from([3]);

/** Takes the place of a meta item that has been moved. */
const NOTICE = seal(storeMetaCodec, {
  format: STORE_SPLIT_FORMAT,
  logId: 0,
  appliedIndex: 0,
  appliedTerm: 0,
  logTimeMs: 0,
  revision: 0,
  storeHash: 0,
  stateItemsSum: 0,
  origin: null,
});

export function readMeta({ meta, pinned }: LmdbEnvironment): Uint8Array | undefined {
  const item = meta.getBinary(USUAL_KEY, pinned);
  return item?.equals(NOTICE) ? (meta.getBinary(MOVED_KEY, pinned) ?? item) : item;
}

/** Call it in a write transaction, after the one that wrote the last piece. */
export function writeMeta(file: LmdbEnvironment, item: Uint8Array): void {
  if (hasPieces(file)) {
    file.meta.put(USUAL_KEY, NOTICE);
    file.meta.put(MOVED_KEY, item);
  } else {
    file.meta.put(USUAL_KEY, item);
    file.meta.remove(MOVED_KEY);
  }
}
