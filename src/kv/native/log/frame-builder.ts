import type { EntryRun } from "../../../raft/entry-run.ts";
import type { HardState, LogIndex, Term } from "../../../raft/types.ts";
import type { XdrWriter } from "../../../xdr/index.ts";
import { LOG_FRAME_ENTRIES_MAX, logHardStateCodec } from "../../gen/log.ts";
import { endMark, FRAME_HEADER_BYTES, frameChecksum, HARD_STATE_BYTES } from "./format.ts";

const LENGTH_AT = 4;
const COUNT_AT = FRAME_HEADER_BYTES + 16;

/** Builds one log frame directly in its XDR form. Entries can be added until `finish` is called. */
export class FrameBuilder {
  readonly writer: XdrWriter;
  readonly sequence: number;
  readonly firstIndex: LogIndex;
  readonly prevTerm: Term;
  /** This frame restarts the log: it begins a segment, and all earlier frames are obsolete. */
  readonly beginsAnew: boolean;
  /** The newest batch that becomes durable with this frame. */
  lastBatchId = 0;
  /** The commit index as of batch `lastBatchId`. A newer one may refer to replacement entries in a later frame. */
  commitIndex: LogIndex;
  private entryCount = 0;

  /** @param writer  an empty writer, which the builder owns until the frame is written */
  constructor(
    writer: XdrWriter,
    sequence: number,
    firstIndex: LogIndex,
    prevTerm: Term,
    commitIndex: LogIndex,
    beginsAnew: boolean,
  ) {
    this.writer = writer;
    this.sequence = sequence;
    this.firstIndex = firstIndex;
    this.prevTerm = prevTerm;
    this.commitIndex = commitIndex;
    this.beginsAnew = beginsAnew;
    writer.uint32(0);
    writer.uint32(0);
    writer.uhyperNumber(sequence);
    writer.uhyperNumber(firstIndex);
    writer.uhyperNumber(prevTerm);
    writer.uint32(0);
  }

  /** The index after the frame's last entry. */
  get endIndex(): LogIndex {
    return this.firstIndex + this.entryCount;
  }

  get isWithoutEntries(): boolean {
    return this.entryCount === 0;
  }

  /** An upper bound on the frame's size if it were finished now. */
  get sizeBytes(): number {
    return this.writer.position + 4 + HARD_STATE_BYTES;
  }

  /**
   * Takes the first entries of the run: as many as keep the frame within `limitBytes`, and one in any case if
   * it has none yet.
   * @returns the entries that are left
   */
  add(entries: EntryRun, limitBytes: number): EntryRun {
    const { firstIndex } = entries;
    const endLimit = entries.startOf(firstIndex) + limitBytes - this.sizeBytes;
    const most = Math.min(entries.length, LOG_FRAME_ENTRIES_MAX - this.entryCount);
    let count = this.entryCount === 0 ? 1 : 0;
    while (count < most && entries.startOf(firstIndex + count + 1) <= endLimit) count += 1;
    this.writer.encoded(entries.slice(firstIndex, firstIndex + count - 1).encoded);
    this.entryCount += count;
    return entries.slice(firstIndex + count);
  }

  /**
   * Closes the frame.
   * @param hardState  null when it has not changed
   * @returns its bytes, a view that is valid while nothing else uses the writer
   */
  finish(hardState: HardState | null, seed: number): Uint8Array {
    const { writer } = this;
    writer.bool(hardState !== null);
    if (hardState !== null) logHardStateCodec.encode(writer, hardState);
    writer.patchUint32(LENGTH_AT, writer.position - FRAME_HEADER_BYTES);
    writer.patchUint32(COUNT_AT, this.entryCount);
    const frame = writer.view();
    writer.patchUint32(0, frameChecksum(frame, seed));
    return frame;
  }

  /** Returns the bytes of the finished frame followed by an end mark, as a view. Call it only once. */
  withEndMark(seed: number): Uint8Array {
    this.writer.encoded(endMark(this.sequence + 1, seed));
    return this.writer.view();
  }
}
