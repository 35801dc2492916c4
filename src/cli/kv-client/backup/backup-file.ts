/**
 * This folder writes, verifies and reads backup files, and decides which earlier backups to keep.
 * Start reading at `download`.
 */
import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import type { KvSnapshot } from "../../../kv/client/admin/kv-snapshot.ts";
import { withoutHistory } from "../../../kv/native/store/without-history.ts";
import { SnapshotFileError } from "../../../kv/snapshot-file/errors.ts";
import { snapshotFileAt } from "../../../kv/snapshot-file/file-on-disk.ts";
import {
  decodeHeader,
  decodeHistory,
  HEADER_BYTES,
  HISTORY_BYTES,
  hasMagic,
  type SnapshotAbout,
} from "../../../kv/snapshot-file/header.ts";
import {
  type SnapshotFile,
  SnapshotFileReader,
  type SnapshotPiece,
} from "../../../kv/snapshot-file/reader.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { type Write, withScratchFile } from "../../replace-file.ts";
import type { Output, ProcessIo } from "../command-io.ts";
import { Progress } from "../output/progress.ts";
import type { SnapshotSummary } from "../output/snapshot-summary.ts";

/** Writes a whole snapshot, and shows the progress on `stderr`. */
export async function download(snapshot: KvSnapshot, write: Write, stderr: Output): Promise<SnapshotSummary> {
  let bytes = 0;
  let last: Uint8Array = new Uint8Array(0);
  const { revision, progress } = snapshot;
  await Progress.of(stderr, "MB saved", async (shown) => {
    // Write each chunk while the next one is downloaded and verified.
    let writing = Promise.resolve();
    try {
      for await (const piece of snapshot) {
        await writing;
        writing = write(piece);
        writing.catch(() => {});
        bytes += piece.length;
        last = piece;
        shown.add(piece.length / 1e6, progress.revision / Math.max(1, revision));
      }
    } finally {
      await writing;
    }
  });
  // Take the snapshot's hash from the last chunk, which contains nothing else.
  return { revision, keys: progress.keys, bytes, hash: Buffer.from(last).toString("hex") };
}

/**
 * Writes a snapshot without its history. It is downloaded to a temporary file beside `path` first, because only the
 * whole snapshot shows which values were replaced.
 */
export function downloadLatest(
  snapshot: KvSnapshot,
  write: Write,
  stderr: Output,
  path: string,
): Promise<SnapshotSummary> {
  return withScratchFile(
    path,
    (writeScratch) => download(snapshot, writeScratch, stderr),
    (whole) => copyLatest(whole, write),
  );
}

async function copyLatest(whole: string, write: Write): Promise<SnapshotSummary> {
  const { revision, keys, pieces } = await withoutHistory(snapshotFileAt(whole));
  let bytes = 0;
  let last: Uint8Array = new Uint8Array(0);
  for await (const piece of pieces) {
    await write(piece);
    bytes += piece.length;
    last = piece;
  }
  return { revision, keys, bytes, hash: Buffer.from(last).toString("hex") };
}

/** Returns the backup that a command's argument names. `-` is standard input, which can be read only once. */
export function backupAt(io: ProcessIo, path: string): SnapshotFile {
  return path === "-" ? { path: "standard input", read: io.stdin } : snapshotFileAt(path);
}

/**
 * Opens a snapshot file, and verifies it by reading it to the end.
 * @param take  receives each piece, which can be trusted only after this function has returned
 */
export async function verified(
  file: SnapshotFile,
  take: (piece: SnapshotPiece) => void = () => {},
): Promise<SnapshotFileReader> {
  const chunks = file.read()[Symbol.asyncIterator]();
  const read = (): AsyncIterable<Uint8Array> => ({ [Symbol.asyncIterator]: () => chunks });
  try {
    const reader = await SnapshotFileReader.open({ path: file.path, read });
    for await (const piece of reader.pieces()) take(piece);
    return reader;
  } catch (error) {
    if (error instanceof SnapshotFileError)
      throw new CommandFailure(ExitCode.NO, error.message, "SNAPSHOT_DAMAGED");
    if (errnoOf(error) === undefined) throw error;
    throw new CommandFailure(ExitCode.USAGE, `${file.path} cannot be read: ${describeSystemError(error)}`);
  } finally {
    // Close the input, or an open pipe would keep the process running after an error.
    await chunks.return?.();
  }
}

/** Reads a backup file's header. Returns undefined if the file is not a backup. */
export async function readHeader(file: string): Promise<SnapshotAbout | undefined> {
  for await (const chunk of snapshotFileAt(file).read()) {
    if (!hasMagic(chunk)) return undefined;
    const { hasHistory: hasExtension, ...about } = decodeHeader(chunk.subarray(0, HEADER_BYTES));
    if (!hasExtension) return about;
    return { ...about, missing: decodeHistory(chunk.subarray(HEADER_BYTES, HEADER_BYTES + HISTORY_BYTES)) };
  }
  return undefined;
}

/** Compares two snapshots of one cluster. The result is positive if `a` is later in the log than `b`. */
export function comparePositions(a: SnapshotAbout, b: SnapshotAbout): number {
  return a.appliedTerm - b.appliedTerm || a.appliedIndex - b.appliedIndex;
}
