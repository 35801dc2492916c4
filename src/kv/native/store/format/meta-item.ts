import type { Codec } from "../../../../xdr/index.ts";
import {
  STORE_COMPACTED_FORMAT,
  STORE_FORMAT,
  type StoreHistory,
  type StoreMeta,
  storeHistoryCodec,
  storeMetaCodec,
} from "../../../gen/store.ts";
import { WHOLE_HISTORY } from "../../../record-format/record-chain.ts";

/** A checkpoint's metadata: its log position, revision, hashes and compaction progress. */
export interface MetaItem extends Omit<StoreMeta, "format"> {
  readonly history: StoreHistory;
}

/** The store's format is not supported by this release. */
export class StoreFormatError extends Error {
  override readonly name: string = "StoreFormatError";
}

/**
 * The codec for a checkpoint's metadata. Until the first compaction the item keeps the format of release 0.1.0, which
 * can still read it.
 */
export const metaItemCodec: Codec<MetaItem> = {
  encode(writer, { history, ...about }) {
    const isWhole = history.compacted === 0 && history.gapsUntil === 0;
    storeMetaCodec.encode(writer, { ...about, format: isWhole ? STORE_FORMAT : STORE_COMPACTED_FORMAT });
    if (!isWhole) storeHistoryCodec.encode(writer, history);
  },
  decode(reader) {
    const { format, ...about } = storeMetaCodec.decode(reader);
    if (format === STORE_FORMAT) return { ...about, history: WHOLE_HISTORY };
    if (format === STORE_COMPACTED_FORMAT) return { ...about, history: storeHistoryCodec.decode(reader) };
    const known = `${STORE_FORMAT} and ${STORE_COMPACTED_FORMAT}`;
    throw new StoreFormatError(`the store has format ${format}; this version supports ${known}`);
  },
};
