import { RecordReader } from "./record-reader.ts";

const HEADER_BYTES = 4;
const LENGTH_MASK = 0x7fff_ffff;
/** The maximum number of other records that may precede the wanted record. */
const OTHERS_MAX = 1024;

/** Searches a stream for one record, and keeps the bytes of the others. */
export class RecordSearch {
  private readonly reader: RecordReader;
  private readonly limitBytes: number;
  private readonly isWanted: (record: Uint8Array) => boolean;
  private readonly others: Buffer[] = [];
  private othersSeen = 0;
  private current: Buffer[] = [];
  private keptBytes = 0;

  /** The partly read fragment header, its byte count, and the number of bytes left in the current fragment. */
  private header = 0;
  private headerBytes = 0;
  private fragmentRemaining = 0;

  constructor(limitBytes: number, isWanted: (record: Uint8Array) => boolean) {
    this.reader = new RecordReader({ recordLimitBytes: limitBytes });
    this.limitBytes = limitBytes;
    this.isWanted = isWanted;
  }

  /**
   * Processes the next chunk of the stream.
   * @returns the wanted record and all other bytes received, or undefined if the record has not arrived yet
   * @throws RpcProtocolError, or Error if too much other data arrives
   */
  push(chunk: Buffer): { readonly record: Uint8Array; readonly unread: Buffer } | undefined {
    this.keptBytes += chunk.length;
    if (this.keptBytes > 2 * this.limitBytes) throw tooMuch();
    let start = 0;
    let at = 0;
    while (at < chunk.length) {
      // Feed the reader one header or fragment at a time, because it does not report where a record ends.
      const end = at + this.pieceOf(chunk, at);
      const [record] = this.reader.push(chunk.subarray(at, end));
      at = end;
      if (record === undefined) continue;
      if (this.isWanted(record))
        return { record, unread: Buffer.concat([...this.others, chunk.subarray(end)]) };
      this.othersSeen += 1;
      if (this.othersSeen > OTHERS_MAX) throw tooMuch();
      this.others.push(...this.current, chunk.subarray(start, end));
      this.current = [];
      start = end;
    }
    this.current.push(chunk.subarray(start));
    return undefined;
  }

  /** How many bytes can be read without passing the end of a record (RFC 5531 §11). */
  private pieceOf(chunk: Buffer, at: number): number {
    const available = chunk.length - at;
    if (this.fragmentRemaining > 0) {
      const count = Math.min(available, this.fragmentRemaining);
      this.fragmentRemaining -= count;
      return count;
    }
    const count = Math.min(available, HEADER_BYTES - this.headerBytes);
    for (let i = at; i < at + count; i++) this.header = (this.header << 8) | chunk[i]!;
    this.headerBytes += count;
    if (this.headerBytes === HEADER_BYTES) {
      this.headerBytes = 0;
      this.fragmentRemaining = this.header & LENGTH_MASK;
    }
    return count;
  }
}

function tooMuch(): Error {
  return new Error("the peer sent too much data before the reply");
}
