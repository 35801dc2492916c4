/**
 * Searches for frames in bytes whose structure is unknown (ADR 61).
 *
 * Recovery searches the rest of the last segment, where a frame proves damage. A file is searched in the same way before
 * it is reused, so that recovery finds nothing in its old values.
 */
import { ENTRY_FIXED_BYTES } from "../../../raft/entry-run.ts";
import type { LogIndex } from "../../../raft/types.ts";
import { LOG_FRAME_ENTRIES_MAX, LogEntryKind } from "../../gen/log.ts";
import type { DiskFile } from "../../platform/ports.ts";
import {
  asBuffer,
  CHECKSUM_BYTES,
  checksumSeed,
  claimedEnd,
  ENTRIES_AT,
  endBeforeZeros,
  FRAME_HEADER_BYTES,
  HARD_STATE_BYTES,
  type SegmentHeader,
} from "./format.ts";
import { RangeChecksums } from "./range-checksums.ts";

// The offsets of a frame's fields, and of those in its first entry.
const LENGTH_AT = 4;
const SEQUENCE_AT = 8;
const FIRST_INDEX_AT = 16;
const PREV_TERM_AT = 24;
const COUNT_AT = 32;
const KIND_AT = 44;
const SIZE_AT = 48;

/** The size of a frame without entries or a hard state. */
const EMPTY_FRAME_BYTES = ENTRIES_AT + 4;
/** The most bytes that `beginsLikeFrame` looks at. */
const BEGINNING_BYTES = ENTRIES_AT + ENTRY_FIXED_BYTES;
const ENTRY_KINDS: readonly number[] = Object.values(LogEntryKind);
/** Every sequence number begins with these bytes: no disk lasts for 2^48 syncs. */
const SEQUENCE_PREFIX = new Uint8Array(2);
/** How far to examine each word before skipping to the next `SEQUENCE_PREFIX`. */
const STRETCH_BYTES = 512;
/** How much of a file is read and searched in one turn of the event loop. */
export const SEARCH_PIECE_BYTES: number = 1 << 19;
const TWO_32 = 0x1_0000_0000;

/** What is known about the frames that a search looks for. */
interface Bounds {
  readonly lowestSequence: number;
  readonly highestSequence: number;
  readonly lowestIndex: LogIndex;
  readonly fileBytes: number;
}

/**
 * Returns the first whole frame at or after `from` with a sequence number of at least `sequence`. Such a frame
 * after a bad one shows that the bad one was written in full once: frames are written one at a time, each
 * after the one before it was durable.
 *
 * Many places in a torn frame can look like the beginning of a long frame. Their checksums are therefore
 * derived from shared prefixes, which keeps the search linear.
 */
export function findLaterFrame(
  segment: Buffer,
  header: SegmentHeader,
  from: number,
  sequence: number,
): number | undefined {
  const bounds = { ...boundsOf(header), lowestSequence: sequence };
  const seed = checksumSeed(header.logId);
  const checksums = new RangeChecksums(segment);
  return findBeginning(segment, from, bounds, (at) => {
    const end = claimedEnd(segment, at);
    return end !== undefined && checksums.of(at + CHECKSUM_BYTES, end, seed) === segment.readUInt32BE(at);
  });
}

/** Returns whether `findLaterFrame` could take anything in a file for a frame, if the file became the segment after `current`. */
export async function couldMisleadRecovery(
  file: DiskFile,
  fileBytes: number,
  current: SegmentHeader,
): Promise<boolean> {
  const before = boundsOf(current);
  const bounds = { ...before, highestSequence: before.highestSequence + mostFramesIn(fileBytes), fileBytes };
  // The pieces overlap, so that each beginning is whole in one of them.
  const buffer = Buffer.allocUnsafeSlow(Math.min(fileBytes, SEARCH_PIECE_BYTES + BEGINNING_BYTES));
  for (let at = 0; at < fileBytes; at += SEARCH_PIECE_BYTES) {
    const piece = asBuffer(await file.read(at, buffer.length, buffer));
    if (findBeginning(piece, 0, bounds, () => true) !== undefined) return true;
  }
  return false;
}

function boundsOf({ sequence, prevIndex, hardState, fileBytes }: SegmentHeader): Bounds {
  return {
    lowestSequence: sequence,
    highestSequence: sequence + mostFramesIn(fileBytes),
    // No frame replaces a committed entry of an earlier segment.
    lowestIndex: Math.min(prevIndex, hardState.commitIndex) + 1,
    fileBytes,
  };
}

function mostFramesIn(fileBytes: number): number {
  return Math.floor(fileBytes / EMPTY_FRAME_BYTES);
}

/** Returns the first place at or after `from` that begins like a frame, and that `accepts` confirms. */
function findBeginning(
  bytes: Buffer,
  from: number,
  bounds: Bounds,
  accepts: (at: number) => boolean,
): number | undefined {
  const { lowestSequence, highestSequence } = bounds;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const end = Math.min(endBeforeZeros(bytes, from), bytes.length - EMPTY_FRAME_BYTES + 1);
  let at = from;
  while (at < end) {
    const prefixAt = bytes.indexOf(SEQUENCE_PREFIX, at + SEQUENCE_AT);
    if (prefixAt === -1) break;
    at = prefixAt - (prefixAt % 4) - SEQUENCE_AT;
    for (const stretchEnd = Math.min(end, at + STRETCH_BYTES); at < stretchEnd; at += 4) {
      const found = hyperAt(view, at + SEQUENCE_AT);
      if (found < lowestSequence || found > highestSequence) continue;
      if (beginsLikeFrame(view, at, bounds) && accepts(at)) return at;
    }
  }
  return undefined;
}

/** Whether the fields up to the first entry's data agree with each other, as they do in every frame. */
function beginsLikeFrame(view: DataView, at: number, { lowestIndex, fileBytes }: Bounds): boolean {
  const frameBytes = FRAME_HEADER_BYTES + view.getUint32(at + LENGTH_AT);
  const firstIndex = hyperAt(view, at + FIRST_INDEX_AT);
  const count = view.getUint32(at + COUNT_AT);
  if (frameBytes % 4 !== 0 || frameBytes > fileBytes || count > LOG_FRAME_ENTRIES_MAX) return false;
  if (firstIndex < lowestIndex || !Number.isSafeInteger(firstIndex)) return false;
  if (count === 0) {
    const hardStates = view.getUint32(at + ENTRIES_AT);
    return hardStates <= 1 && frameBytes === EMPTY_FRAME_BYTES + hardStates * HARD_STATE_BYTES;
  }
  if (at + BEGINNING_BYTES > view.byteLength) return false;
  const term = hyperAt(view, at + ENTRIES_AT);
  return (
    term >= hyperAt(view, at + PREV_TERM_AT) &&
    Number.isSafeInteger(term) &&
    ENTRY_KINDS.includes(view.getUint32(at + KIND_AT)) &&
    frameBytes >= EMPTY_FRAME_BYTES + count * ENTRY_FIXED_BYTES + view.getUint32(at + SIZE_AT)
  );
}

function hyperAt(view: DataView, at: number): number {
  return view.getUint32(at) * TWO_32 + view.getUint32(at + 4);
}
