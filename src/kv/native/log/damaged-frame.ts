/**
 * Tells a damaged last frame from an interrupted write. An interrupted write leaves some of its sectors as they were, so
 * an invalid frame is damaged if each of its sectors shows that it was written. In doubt, the write was interrupted.
 */
import { crc32 } from "node:zlib";
import {
  claimedEnd,
  endBeforeZeros,
  endMark,
  FRAME_HEADER_BYTES,
  frameChecksum,
  sequenceAt,
} from "./format.ts";

const SECTOR_BYTES = 512;
const LENGTH_AT = 4;
const SEQUENCE_AT = 8;

/** The last bytes of a reused file. They keep its old content from looking like the zeros of a new file. */
export const END_OF_REUSED_FILE: Uint8Array = Buffer.from("used");

/** Whether the invalid bytes at `from` were once the complete frame with this sequence number. */
export function isDamagedFrame(segment: Buffer, from: number, sequence: number, seed: number): boolean {
  if (from + FRAME_HEADER_BYTES > segment.length) return false;
  const end = claimedEnd(segment, from);
  const firstSectorEnd = endOfSector(from);
  const isHeaderInOneSector = from + FRAME_HEADER_BYTES <= firstSectorEnd;
  if (sequenceAt(segment, from) !== sequence)
    return end !== undefined && isHeaderInOneSector && isValidAs(segment.subarray(from, end), sequence, seed);
  // An end mark has this sequence number too, and the length 0.
  if (end === undefined) return isHeaderInOneSector && segment.readUInt32BE(from + LENGTH_AT) !== 0;
  if (end <= firstSectorEnd || (isHeaderInOneSector && hasFlippedLength(segment, from, seed))) return true;
  // In a reused file, only the header and the end mark can be told from old bytes, so they prove two sectors.
  const mark = endMark(sequence + 1, seed);
  if (segment.subarray(end, end + mark.length).equals(mark))
    return isHeaderInOneSector && end < firstSectorEnd + SECTOR_BYTES;
  const isNewFile = endOfSector(end - 1) < segment.length && endBeforeZeros(segment, end) === end;
  return isNewFile && !hasEmptySector(segment, from, end);
}

/** Whether a frame would pass its checksum with this sequence number. */
function isValidAs(frame: Buffer, sequence: number, seed: number): boolean {
  const corrected = Buffer.from(frame);
  corrected.writeBigUInt64BE(BigInt(sequence), SEQUENCE_AT);
  return frameChecksum(corrected, seed) === corrected.readUInt32BE(0);
}

/** Whether a frame would pass its checksum if one bit of its length were different. */
function hasFlippedLength(segment: Buffer, from: number, seed: number): boolean {
  const header = Buffer.from(segment.subarray(from, from + FRAME_HEADER_BYTES));
  const claimedLength = header.readUInt32BE(LENGTH_AT);
  const bodyAt = from + FRAME_HEADER_BYTES;
  for (let bit = 0; bit < 32; bit++) {
    const length = (claimedLength ^ (1 << bit)) >>> 0;
    if (bodyAt + length > segment.length) continue;
    header.writeUInt32BE(length, LENGTH_AT);
    if (
      crc32(segment.subarray(bodyAt, bodyAt + length), frameChecksum(header, seed)) === header.readUInt32BE(0)
    )
      return true;
  }
  return false;
}

/** Whether the bytes from `from` to `end` are all zero in one of their sectors. */
function hasEmptySector(segment: Buffer, from: number, end: number): boolean {
  for (let at = from; at < end; at = endOfSector(at))
    if (segment.subarray(at, Math.min(end, endOfSector(at))).every((byte) => byte === 0)) return true;
  return false;
}

function endOfSector(at: number): number {
  return at - (at % SECTOR_BYTES) + SECTOR_BYTES;
}
