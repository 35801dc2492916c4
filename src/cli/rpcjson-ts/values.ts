import { type Json, type JsonCodec, JsonPathError } from "../../json/index.ts";
import { RecordReader, RpcProtocolError } from "../../oncrpc/index.ts";
import { XdrReader, type XdrReaderOptions } from "../../xdr/index.ts";
import { Exit, Failure } from "./failure.ts";
import type { Chunks } from "./text-input.ts";

export interface Reading {
  readonly codec: JsonCodec;
  readonly xdr: XdrReaderOptions;
  /** The maximum encoded size of one value. */
  readonly limitBytes: number;
  /** Receives each value as soon as it is decoded. */
  readonly take: (value: Json) => void;
  /** Awaited after each input chunk, so that the caller can flush its output. */
  readonly pause: () => Promise<void>;
}

/** Below this size, an incomplete value is decoded again after every chunk. Above it, only when the input doubles. */
const EAGER_BYTES = 1 << 18;

/** Decodes values that follow each other directly. */
export async function decodeValues(
  chunks: Chunks,
  { codec, xdr, limitBytes, take, pause }: Reading,
): Promise<void> {
  let parts: Uint8Array[] = [];
  let held = 0;
  let wanted = 0;
  let offset = 0;
  let count = 0;
  const decodeHeld = (isAll: boolean): void => {
    const bytes = Buffer.concat(parts);
    const reader = new XdrReader(bytes, { ...xdr, views: true });
    let start = 0;
    try {
      for (; start < bytes.length; start = reader.position, count++) {
        reader.reset(bytes, start);
        const value = codec.decode(reader);
        if (reader.position === start)
          throw new Failure(
            Exit.MISFIT,
            `${codec.name} is encoded as zero bytes, but the input is not empty`,
          );
        take(value);
      }
    } catch (error) {
      if (!(error instanceof JsonPathError)) throw error;
      const isCut = error.code === "XDR_TRUNCATED" && !isAll;
      const limit = isCut ? "; it is larger than --limit-mib allows" : "";
      if (!isCut || bytes.length - start > limitBytes)
        throw misfit(error, `value ${count + 1}`, offset, limit);
    }
    parts = [bytes.subarray(start)];
    held = bytes.length - start;
    offset += start;
    wanted = held < EAGER_BYTES ? 0 : Math.min(2 * held, limitBytes + 1);
  };
  for await (const chunk of chunks) {
    parts.push(chunk);
    held += chunk.length;
    if (held >= wanted) decodeHeld(false);
    await pause();
  }
  decodeHeld(true);
}

/** Decodes one value from each record (RFC 5531 §11). Offsets count from the record's first byte. */
export async function decodeRecords(
  chunks: Chunks,
  { codec, xdr, limitBytes, take, pause }: Reading,
): Promise<void> {
  const records = new RecordReader({
    recordLimitBytes: limitBytes,
    fragmentsLimit: Number.POSITIVE_INFINITY,
  });
  const reader = new XdrReader(new Uint8Array(0), { ...xdr, views: true });
  let count = 1;
  const failure = (problem: string): Failure => new Failure(Exit.MISFIT, `record ${count}: ${problem}`);
  try {
    for await (const chunk of chunks) {
      for (const record of records.push(chunk)) {
        reader.reset(record);
        const value = codec.decode(reader);
        if (reader.remaining > 0 && xdr.allowTrailingBytes !== true)
          throw failure(
            `${reader.remaining} bytes are left over, at byte ${reader.position}; --lenient accepts that`,
          );
        take(value);
        count += 1;
      }
      if (records.failure !== undefined) throw records.failure;
      await pause();
    }
  } catch (error) {
    if (error instanceof RpcProtocolError)
      throw failure(error.message.replace("recordLimitBytes", "--limit-mib"));
    throw error instanceof JsonPathError ? misfit(error, `record ${count}`, 0) : error;
  }
  if (records.isInsideRecord) throw failure("the input ends before the record does");
}

function misfit(
  { field, problem, offset = 0, code }: JsonPathError,
  which: string,
  before: number,
  more = "",
): Failure {
  const isLenient = code === "XDR_BAD_ENUM" || code === "XDR_BAD_BOOL" || code === "XDR_BAD_PADDING";
  const hint = isLenient ? "; --lenient may accept that" : more;
  const reason = problem.replace("depthLimit", "--depth-limit");
  return new Failure(Exit.MISFIT, `${which}: ${field}: ${reason}, at byte ${before + offset}${hint}`);
}
