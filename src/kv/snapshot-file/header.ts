import { crc32 } from "node:zlib";
import { type Codec, decodeXdr, encodeXdr, XdrError } from "../../xdr/index.ts";
import {
  SNAPSHOT_COMPACTED_FORMAT,
  SNAPSHOT_FORMAT,
  type SnapshotHeader,
  type SnapshotHistory,
  snapshotHeaderCodec,
  snapshotHistoryCodec,
} from "../gen/snapshot.ts";
import { type MissingHistory, NOTHING_MISSING } from "../record-format/record-chain.ts";
import { SnapshotPartError } from "./errors.ts";

export const HEADER_BYTES = 76;
export const HISTORY_BYTES = 28;
const MAGIC: Uint8Array = Buffer.from("sundsnap", "latin1");

/** A snapshot's metadata: its cluster, log position, revision, and the hashes that its content must match. */
export type SnapshotAbout = Omit<SnapshotHeader, "magic" | "format" | "checksum"> & {
  /** The history that compaction has removed from the snapshot. */
  readonly missing: MissingHistory;
};

/** Encodes a file's header. A snapshot with complete history uses the format that release 0.1.0 can restore. */
export function encodeHeader({ missing, ...about }: SnapshotAbout): Uint8Array {
  const isWhole = missing.gapsUntil === 0;
  const format = isWhole ? SNAPSHOT_FORMAT : SNAPSHOT_COMPACTED_FORMAT;
  const header = withChecksum(
    encodeXdr(snapshotHeaderCodec, { ...about, magic: MAGIC, format, checksum: 0 }),
  );
  if (isWhole) return header;
  const { compacted, gapsUntil, hashLow, hashHigh } = missing;
  const history: SnapshotHistory = { compacted, gapsUntil, hashLow, hashHigh, checksum: 0 };
  return Buffer.concat([header, withChecksum(encodeXdr(snapshotHistoryCodec, history))]);
}

function withChecksum(bytes: Uint8Array): Uint8Array {
  const at = bytes.length - 4;
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(at, crc32(bytes.subarray(0, at)));
  return bytes;
}

/**
 * Decodes the header extension that describes a snapshot's compacted history.
 * @param bytes the `HISTORY_BYTES` after the header, or fewer if the file is truncated
 * @throws SnapshotPartError
 */
export function decodeHistory(bytes: Uint8Array): MissingHistory {
  if (bytes.length < HISTORY_BYTES) throw new SnapshotPartError("the file ends within its header");
  const { checksum, ...missing } = decoded(snapshotHistoryCodec, bytes);
  if (checksum !== crc32(bytes.subarray(0, HISTORY_BYTES - 4)))
    throw new SnapshotPartError("the header fails its checksum");
  // Report no purged tombstones. They do not matter for a backup file, which is always restored into an empty store.
  return { ...missing, purgedUntil: 0 };
}

/**
 * @param bytes  the first `HEADER_BYTES` of the file, or fewer when it has fewer
 * @throws SnapshotPartError
 */
export function decodeHeader(bytes: Uint8Array): SnapshotAbout & { readonly hasHistory: boolean } {
  if (!hasMagic(bytes)) throw new SnapshotPartError("this is not a Sundial snapshot file");
  if (bytes.length < HEADER_BYTES) throw new SnapshotPartError("the file ends within its header");
  const { magic: _, format, checksum, ...about } = decoded(snapshotHeaderCodec, bytes);
  if (checksum !== crc32(bytes.subarray(0, HEADER_BYTES - 4)))
    throw new SnapshotPartError("the header fails its checksum");
  const hasHistory = format === SNAPSHOT_COMPACTED_FORMAT;
  if (hasHistory || format === SNAPSHOT_FORMAT) return { ...about, missing: NOTHING_MISSING, hasHistory };
  const known = `${SNAPSHOT_FORMAT} and ${SNAPSHOT_COMPACTED_FORMAT}`;
  throw new SnapshotPartError(`the file has format ${format}; this version supports ${known}`);
}

/** Whether the bytes start like a snapshot file of any format. */
export function hasMagic(bytes: Uint8Array): boolean {
  return Buffer.compare(bytes.subarray(0, MAGIC.length), MAGIC) === 0;
}

function decoded<T>(codec: Codec<T>, bytes: Uint8Array): T {
  try {
    return decodeXdr(codec, bytes);
  } catch (error) {
    // Report a decoding error as a checksum failure, because only damage can put an out-of-range number in the header.
    if (error instanceof XdrError) throw new SnapshotPartError("the header fails its checksum");
    throw error;
  }
}
