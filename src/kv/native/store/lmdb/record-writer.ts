import { type LmdbEnvironment, sizesOf } from "./lmdb-environment.ts";
import { PAGE_HEADER_BYTES } from "./lmdb-trees.ts";
import { hasPieces, putPieces, type RecordLayout, removePieces } from "./split-records.ts";

/**
 * An ordinary put leaves room for one more record in each leaf, and an append does not. For smaller records than this,
 * that room is not worth the promise that the library creates for each append.
 */
const APPENDED_BYTES_MIN = 512;
const APPEND = { append: true };
const LAST_KEY = { start: Number.MAX_SAFE_INTEGER, end: 0, reverse: true, limit: 1 };

/** Adds and removes records, together with their pieces, in one write transaction. */
export class RecordWriter {
  private readonly file: LmdbEnvironment;
  private readonly hasPieces: boolean;
  private readonly pieceBytes: number;
  /** The highest revision in the file, once a record has been put. */
  private lastRevision: number | undefined;
  private readonly appends: Promise<boolean>[] = [];

  constructor(file: LmdbEnvironment, layout: RecordLayout = "whole") {
    this.file = file;
    this.pieceBytes =
      layout === "split" ? sizesOf(file).pageBytes - PAGE_HEADER_BYTES : Number.POSITIVE_INFINITY;
    this.hasPieces = hasPieces(file);
  }

  put(revision: number, item: Uint8Array): void {
    const { file, pieceBytes } = this;
    this.lastRevision ??= lastRevisionIn(file);
    // A failed checkpoint or an interrupted snapshot may have written this revision, or later ones.
    const isLast = revision > this.lastRevision;
    if (isLast) this.lastRevision = revision;
    else if (this.hasPieces) removePieces(file, revision);
    if (item.length > pieceBytes) putPieces(file, revision, item, pieceBytes);
    else if (isLast && item.length >= APPENDED_BYTES_MIN)
      this.appends.push(file.records.put(revision, item, APPEND));
    else file.records.put(revision, item);
  }

  remove(revision: number): void {
    if (this.hasPieces) removePieces(this.file, revision);
    this.file.records.remove(revision);
  }

  /**
   * Resolves to whether all records were stored, when the transaction has ended. The library commits a transaction even
   * if LMDB has refused an append. Call it after the last `put`, in the same turn.
   */
  hasStoredAll(): Promise<boolean> {
    return Promise.all(this.appends).then(
      (results) => results.every(Boolean),
      () => false,
    );
  }
}

function lastRevisionIn(file: LmdbEnvironment): number {
  return [...file.records.getKeys({ ...file.pinned, ...LAST_KEY })][0] ?? 0;
}
