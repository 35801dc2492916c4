/** Turns the bytes of a text file into text. A byte order mark names the encoding, and any other file is UTF-8. */
import { getBOMEncoding } from "@exodus/bytes/encoding-lite.js";

/** The length of the byte order marks that change the encoding. */
const MARK_BYTES = 2;

/** The error for bytes that are not text. */
export class EncodingError extends Error {
  /** The position of the bytes, counted from 1. In a stream, it is counted from the end of the text that was yielded. */
  readonly line: number;
  readonly column: number;

  constructor(textBefore: string, problem: string) {
    super(`${problem}; save the file as UTF-8`);
    const lines = textBefore.split(/\r\n|\r|\n/);
    this.line = lines.length;
    this.column = [...lines.at(-1)!].length + 1;
  }
}

export function encodingOf(head: Uint8Array): string {
  return getBOMEncoding(head) ?? "utf-8";
}

/**
 * Returns the text of a whole file, without its byte order mark.
 * @param isStrict  false to put U+FFFD in the place of invalid bytes
 * @throws EncodingError
 */
export function decodeText(bytes: Uint8Array, isStrict: boolean = true): string {
  return decode(new TextDecoder(encodingOf(bytes), { fatal: isStrict }), bytes, false);
}

/**
 * Yields the text of a stream, without its byte order mark.
 * @throws EncodingError
 */
export async function* decodeStream(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
): AsyncGenerator<string, void> {
  let decoder: Decoder | undefined;
  let head = Buffer.alloc(0);
  for await (const chunk of chunks) {
    if (decoder !== undefined) {
      yield decode(decoder, chunk, true);
      continue;
    }
    head = Buffer.concat([head, chunk]);
    if (head.length < MARK_BYTES) continue;
    decoder = new TextDecoder(encodingOf(head), { fatal: true });
    yield decode(decoder, head, true);
  }
  yield decoder === undefined ? decodeText(head) : decode(decoder, new Uint8Array(0), false);
}

type Decoder = InstanceType<typeof TextDecoder>;

function decode(decoder: Decoder, bytes: Uint8Array, stream: boolean): string {
  let text: string;
  try {
    text = decoder.decode(bytes, { stream });
  } catch {
    // The decoder reports no position. A chunk can start with the last three bytes of a valid character.
    const shown = withoutZeros(new TextDecoder(decoder.encoding).decode(bytes));
    const rest = stream ? shown.replace(/^\ufffd{1,3}/, "") : shown;
    const before = rest.slice(0, Math.max(0, rest.indexOf("\ufffd")));
    throw new EncodingError(before, `this is not ${decoder.encoding.toUpperCase()}`);
  }
  return withoutZeros(text);
}

/** @throws EncodingError if the text has a zero byte */
function withoutZeros(text: string): string {
  const zero = text.indexOf("\0");
  if (zero === -1) return text;
  throw new EncodingError(
    text.slice(0, zero),
    "this has a zero byte, so it is binary data, or UTF-16 without a byte order mark",
  );
}
