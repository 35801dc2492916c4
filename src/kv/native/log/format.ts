/**
 * How the bytes of a segment are framed and checked; `idl/log.x` says what lies in them.
 *
 * A segment is a header, then frames one after the other, each with its own header and a body. The checksum of a
 * frame begins with the log's random id and covers its sequence number, so a frame of another log, of an
 * earlier use of the same file, or at another place in the sequence is never taken for the one that belongs
 * there. A copy of the directory has the same id, so a value can contain valid frames: see `frame-search.ts`.
 */

import { crc32 } from "node:zlib";
import type { HardState, LogIndex, Term } from "../../../raft/types.ts";
import { type Codec, decodeXdr, encodeXdr, uhyperNumberCodec, XdrError } from "../../../xdr/index.ts";
import { AS_VIEWS } from "../../../xdr/reader.ts";
import { LOG_FORMAT, LOG_MAGIC_SIZE, logFrameHeaderCodec, logSegmentHeaderCodec } from "../../gen/log.ts";
import { LogDamagedError } from "./errors.ts";

export const HEADER_BYTES = 88;
export const FRAME_HEADER_BYTES = 16;
/** Where the entries of a frame begin: after its header, first_index, prev_term and count. */
export const ENTRIES_AT: number = FRAME_HEADER_BYTES + 20;
export const HARD_STATE_BYTES = 20;
/** The maximum size of a frame without its entries: header, first_index, prev_term, count, and the hard state. */
export const FRAME_OVERHEAD_BYTES: number = ENTRIES_AT + 4 + HARD_STATE_BYTES;
export const CHECKSUM_BYTES = 4;

const MAGIC: Uint8Array = Buffer.from("sundial\n", "latin1");
const TWO_32 = 0x1_0000_0000;

/** The header at the start of each segment file. */
export interface SegmentHeader {
  readonly logId: number;
  /** The number in the file's name. */
  readonly segment: number;
  /** Sequence number of the first frame. */
  readonly sequence: number;
  /** The index of the entry that precedes this segment's first entry. */
  readonly prevIndex: LogIndex;
  readonly prevTerm: Term;
  /** The hard state at the end of the previous segment. */
  readonly hardState: HardState;
  /** Whether the log restarts with this segment, which makes the entries of older segments obsolete. */
  readonly beginsAnew: boolean;
  readonly fileBytes: number;
  /** Whether a next segment exists. It is set once that segment is durable, so that its loss can be detected. */
  readonly isFollowed: boolean;
}

/** Returns the initial CRC value for the checksums of a log's frames. */
export function checksumSeed(logId: number): number {
  return crc32(encodeXdr(uhyperNumberCodec, logId));
}

/** Computes the checksum of a whole frame, skipping its checksum field. */
export function frameChecksum(frame: Uint8Array, seed: number): number {
  return crc32(frame.subarray(CHECKSUM_BYTES), seed);
}

/**
 * Returns the header of an empty frame, which marks the end of the log in a reused file. Without it, the file's old
 * contents would look like an unfinished write.
 * @param sequence  the number of the next frame, which overwrites the mark
 */
export function endMark(sequence: number, seed: number): Uint8Array {
  const mark = encodeXdr(logFrameHeaderCodec, { checksum: 0, length: 0, sequence });
  asBuffer(mark).writeUInt32BE(frameChecksum(mark, seed));
  return mark;
}

export function encodeHeader(header: SegmentHeader): Uint8Array {
  const bytes = encodeXdr(logSegmentHeaderCodec, {
    ...header,
    magic: MAGIC,
    format: LOG_FORMAT,
    checksum: 0,
  });
  const checksumAt = HEADER_BYTES - CHECKSUM_BYTES;
  new DataView(bytes.buffer, bytes.byteOffset).setUint32(checksumAt, crc32(bytes.subarray(0, checksumAt)));
  return bytes;
}

/**
 * @param bytes  the first `HEADER_BYTES` of the file, or fewer when it has fewer
 * @throws LogDamagedError
 */
export function decodeHeader(bytes: Uint8Array, path: string, segment: number): SegmentHeader {
  const damaged = (problem: string): LogDamagedError => new LogDamagedError(path, 0, problem);
  if (bytes.length < HEADER_BYTES) throw damaged("the file is too short to be a segment of the log");
  if (Buffer.compare(bytes.subarray(0, LOG_MAGIC_SIZE), MAGIC) !== 0) {
    throw damaged("the file does not begin like a segment of the log");
  }
  const body = bytes.subarray(0, HEADER_BYTES - CHECKSUM_BYTES);
  if (crc32(body) !== asBuffer(bytes).readUInt32BE(body.length)) {
    throw damaged("the header of the segment fails its checksum");
  }
  // Decode a copy. The header lives as long as its segment, and its `magic` is a view that would keep all of `bytes`.
  const copy = new Uint8Array(bytes.subarray(0, HEADER_BYTES));
  const header = decodeChecked(logSegmentHeaderCodec, copy, damaged);
  if (header.format !== LOG_FORMAT) {
    throw damaged(`the segment has format ${header.format}; this version supports only ${LOG_FORMAT}`);
  }
  if (header.segment !== segment)
    throw damaged(`the file contains segment ${header.segment}, which does not match its name`);
  return header;
}

/**
 * Decodes bytes that have passed their checksum. If they are malformed, they were already wrong when written.
 * @param damaged  creates the error to throw from a description of the problem
 */
export function decodeChecked<T>(
  codec: Codec<T>,
  bytes: Uint8Array,
  damaged: (problem: string) => LogDamagedError,
): T {
  try {
    return decodeXdr(codec, bytes, AS_VIEWS);
  } catch (error) {
    if (error instanceof XdrError) throw damaged(`the content is malformed (${error.message})`);
    throw error;
  }
}

/** The same bytes, with a Buffer's methods. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
}

/** A complete frame with a valid checksum. */
export interface Frame {
  readonly sequence: number;
  /** The XDR form of a `log_frame_body`, as a view. */
  readonly body: Uint8Array;
  /** Where the next frame would begin. */
  readonly end: number;
}

/** The frame at `at`, or undefined when there is none or it fails its checksum. */
export function frameAt(segment: Buffer, at: number, seed: number): Frame | undefined {
  const end = claimedEnd(segment, at);
  if (end === undefined) return undefined;
  if (frameChecksum(segment.subarray(at, end), seed) !== segment.readUInt32BE(at)) return undefined;
  return { sequence: sequenceAt(segment, at), body: segment.subarray(at + FRAME_HEADER_BYTES, end), end };
}

/** Where the frame at `at` ends according to its header; undefined if that is impossible. */
export function claimedEnd(segment: Buffer, at: number): number | undefined {
  if (at + FRAME_HEADER_BYTES > segment.length) return undefined;
  const length = segment.readUInt32BE(at + 4);
  const end = at + FRAME_HEADER_BYTES + length;
  return length === 0 || length % 4 !== 0 || end > segment.length ? undefined : end;
}

/**
 * Returns the size of the unfinished frame at `from`. If its header is intact, the old bytes of a reused file do not
 * count.
 */
export function tornBytesAt(segment: Buffer, from: number, sequence: number): number {
  const dirtyEnd = endBeforeZeros(segment, from);
  const frameEnd = claimedEnd(segment, from);
  const hasHeader = frameEnd !== undefined && sequenceAt(segment, from) === sequence;
  return (hasHeader ? Math.min(frameEnd, dirtyEnd) : dirtyEnd) - from;
}

const ZEROS = new Uint8Array(16_384);

/** Where the zeros at the end of a segment begin, but not before `from`. */
export function endBeforeZeros(segment: Buffer, from: number): number {
  let end = segment.length;
  while (end - ZEROS.length >= from && segment.subarray(end - ZEROS.length, end).equals(ZEROS))
    end -= ZEROS.length;
  while (end > from && segment[end - 1] === 0) end -= 1;
  return end;
}

export function sequenceAt(segment: Buffer, at: number): number {
  return segment.readUInt32BE(at + 8) * TWO_32 + segment.readUInt32BE(at + 12);
}

const SEGMENT_NAME = /^(\d{16})\.log$/;

/** Returns a segment's file name. The number is zero-padded, so that names sort in segment order. */
export function segmentName(segment: number): string {
  return `${String(segment).padStart(16, "0")}.log`;
}

/** The number in a segment's file name; undefined for other files. */
export function segmentNumber(name: string): number | undefined {
  const match = SEGMENT_NAME.exec(name);
  return match === null ? undefined : Number(match[1]);
}
