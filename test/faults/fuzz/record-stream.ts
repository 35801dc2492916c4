/** Record marking (RFC 5531 §11), once more and simply: over all bytes of a stream at once. */

/** As `ServerLimits` has them by default. */
export const RECORD_LIMIT_BYTES: number = 4 * 1024 * 1024;
export const FRAGMENTS_LIMIT = 1024;
const SMALL_FRAGMENT_BYTES = 512;

export interface RecordStream {
  readonly messages: readonly Buffer[];
  /** "broken": what comes behind the messages cannot be read; "unfinished": it is the beginning of a record. */
  readonly end: "whole" | "unfinished" | "broken";
  /** Where what comes behind the messages begins. */
  readonly endAt: number;
}

/** The messages in `stream`, under the limits of a server. */
export function readRecords(stream: Buffer): RecordStream {
  const messages: Buffer[] = [];
  let fragments: Buffer[] = [];
  let bytes = 0;
  let smallFragments = 0;
  let recordAt = 0;
  for (let at = 0; at < stream.length;) {
    if (at + 4 > stream.length) return { messages, end: "unfinished", endAt: recordAt };
    const header = stream.readUInt32BE(at);
    const [isLast, length] = [header >= 0x8000_0000, header & 0x7fff_ffff];
    if (length < SMALL_FRAGMENT_BYTES) smallFragments += 1;
    const isBroken =
      bytes + length > RECORD_LIMIT_BYTES || smallFragments > FRAGMENTS_LIMIT || (length === 0 && !isLast);
    if (isBroken) return { messages, end: "broken", endAt: recordAt };
    at += 4;
    if (at + length > stream.length) return { messages, end: "unfinished", endAt: recordAt };
    fragments.push(stream.subarray(at, at + length));
    bytes += length;
    at += length;
    if (!isLast) continue;
    messages.push(fragments.length === 1 ? fragments[0]! : Buffer.concat(fragments));
    fragments = [];
    bytes = 0;
    smallFragments = 0;
    recordAt = at;
  }
  return { messages, end: recordAt === stream.length ? "whole" : "unfinished", endAt: recordAt };
}
