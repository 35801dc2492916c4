/**
 * LMDB stores a large value in consecutive pages, and grows its file if no gap is long enough. On a nearly full disk,
 * such a record is therefore split into pieces of one page, which fit into any gap. See `idl/store.x`.
 */
import type { LmdbEnvironment } from "./lmdb-environment.ts";

/** Stands in for a split record in the records database. No real record is empty. */
const PLACEHOLDER = Buffer.alloc(0);
/** The first byte of a piece's key in the meta database. The revision and the number of the piece follow. */
const PIECE_PREFIX = 4;
const REVISION_AT = 1;
const NUMBER_AT = 9;
const KEY_BYTES = 13;

/** Whether records that need several pages are written in one piece. */
export type RecordLayout = "whole" | "split";

/** Returns the record for which `stored` was read from the records database. The caller verifies its checksum. */
export function wholeRecord(file: LmdbEnvironment, revision: number, stored: Uint8Array): Uint8Array {
  if (stored.length !== PLACEHOLDER.length) return stored;
  const pieces = file.meta.getRange({ ...file.pinned, ...piecesOf(revision) });
  return Buffer.concat(Array.from(pieces, ({ value }) => value));
}

/** Whether the file has a split record, as of its last commit. */
export function hasPieces({ meta, pinned }: LmdbEnvironment): boolean {
  const [anyPiece] = meta.getKeys({ ...pinned, start: keyOf(0, 0), limit: 1 });
  return anyPiece !== undefined;
}

/** Writes a record in pieces, within a write transaction. */
export function putPieces(
  file: LmdbEnvironment,
  revision: number,
  item: Uint8Array,
  pieceBytes: number,
): void {
  file.records.put(revision, PLACEHOLDER);
  for (let number = 0, at = 0; at < item.length; number++, at += pieceBytes)
    file.meta.put(keyOf(revision, number), item.subarray(at, at + pieceBytes));
}

/** Removes the pieces of a record, if it has any, within a write transaction. */
export function removePieces(file: LmdbEnvironment, revision: number): void {
  if (file.records.getBinaryFast(revision, file.pinned)?.length !== PLACEHOLDER.length) return;
  for (const key of [...file.meta.getKeys({ ...file.pinned, ...piecesOf(revision) })]) file.meta.remove(key);
}

function piecesOf(revision: number): { readonly start: Uint8Array; readonly end: Uint8Array } {
  return { start: keyOf(revision, 0), end: keyOf(revision + 1, 0) };
}

function keyOf(revision: number, number: number): Uint8Array {
  const key = Buffer.alloc(KEY_BYTES);
  key[0] = PIECE_PREFIX;
  key.writeBigUInt64BE(BigInt(revision), REVISION_AT);
  key.writeUInt32BE(number, NUMBER_AT);
  return key;
}
