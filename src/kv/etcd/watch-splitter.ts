import { GrpcFailure, messageLength, PREFIX_BYTES, type Splitter, tooLarge } from "./grpc-messages.ts";

/** The encoded field `fragment = true` of a WatchResponse. */
const FRAGMENT_MARK = Buffer.of(7 << 3, 1);

/** The wire types of protobuf. */
const VARINT = 0;
const FIXED_64 = 1;
const DELIMITED = 2;
const FIXED_32 = 5;

/** The tag of the field `events`, which follows all other fields of a WatchResponse. */
const EVENT_TAG = (11 << 3) | DELIMITED;

/**
 * Splits a stream of WatchResponses into fragments as it arrives, because one message can have gigabytes. Any run of
 * whole fields is a valid message. etcd's own option `fragment` would cost it quadratic time for small events.
 */
export class WatchSplitter implements Splitter {
  private readonly limitBytes: number;
  private chunks: Buffer[] = [];
  private bufferedBytes = 0;
  /** The number of bytes without which nothing more can be returned. */
  private neededBytes = PREFIX_BYTES;
  /** The part of the current message that has not been returned, or undefined between two messages. */
  private remainingBytes: number | undefined;

  /** @param limitBytes  the size of the largest event that is accepted */
  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  push(chunk: Buffer): Buffer[] {
    this.chunks.push(chunk);
    this.bufferedBytes += chunk.length;
    const messages: Buffer[] = [];
    if (this.bufferedBytes < this.neededBytes) return messages;
    let bytes = this.chunks.length === 1 ? chunk : Buffer.concat(this.chunks, this.bufferedBytes);
    while (bytes.length >= this.neededBytes) {
      if (this.remainingBytes === undefined) {
        this.remainingBytes = messageLength(bytes, 0);
        this.neededBytes = 0;
        bytes = bytes.subarray(PREFIX_BYTES);
      } else if (bytes.length >= this.remainingBytes) {
        messages.push(bytes.subarray(0, this.remainingBytes));
        bytes = bytes.subarray(this.remainingBytes);
        this.remainingBytes = undefined;
        this.neededBytes = PREFIX_BYTES;
      } else {
        const { eventsEnd, nextEnd } = wholeEventsIn(bytes);
        if (eventsEnd > 0) messages.push(Buffer.concat([bytes.subarray(0, eventsEnd), FRAGMENT_MARK]));
        bytes = bytes.subarray(eventsEnd);
        this.remainingBytes -= eventsEnd;
        this.neededBytes = Math.min(nextEnd - eventsEnd, this.remainingBytes);
        if (this.neededBytes > this.limitBytes) throw tooLarge(this.neededBytes);
      }
    }
    this.chunks = bytes.length === 0 ? [] : [bytes];
    this.bufferedBytes = bytes.length;
    return messages;
  }
}

/** Returns where the last whole event ends, and the earliest position at which the first incomplete field can end. */
function wholeEventsIn(bytes: Buffer): { eventsEnd: number; nextEnd: number } {
  let at = 0;
  const readVarint = (): number => {
    let number = 0;
    for (let factor = 1, byte = 0x80; byte >= 0x80; factor *= 0x80) {
      byte = bytes[at++] ?? 0;
      number += (byte & 0x7f) * factor;
    }
    return number;
  };
  let eventsEnd = 0;
  for (;;) {
    const tag = readVarint();
    const type = tag % 8;
    const number = type === VARINT || type === DELIMITED ? readVarint() : 0;
    if (at > bytes.length) return { eventsEnd, nextEnd: bytes.length + 1 };
    if (type === DELIMITED && Number.isSafeInteger(number)) at += number;
    else if (type === FIXED_64) at += 8;
    else if (type === FIXED_32) at += 4;
    else if (type !== VARINT) throw new GrpcFailure("the response is malformed (invalid field)", true);
    if (at > bytes.length) return { eventsEnd, nextEnd: at };
    if (tag === EVENT_TAG) eventsEnd = at;
  }
}
