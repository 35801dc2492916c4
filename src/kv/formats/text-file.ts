/** Decodes the files that `import` reads. */
import { encodingOf } from "../../base/text-encoding.ts";
import { GZIP, problemOfFormat, type Signature, WRAPPERS } from "../../base/wrapped-file.ts";
import { LineError } from "./line-error.ts";

export interface DecodedChunk {
  readonly text: string;
  /** False if invalid bytes follow the text. */
  readonly isValid: boolean;
}

export const NOT_UTF8 = "this is not UTF-8; save the file as UTF-8";

/** The magic bytes by which import recognises binary files that are easily mistaken for an export. */
const BINARY_FORMATS: readonly Signature[] = [
  { ...GZIP, problem: `${GZIP.problem}, or use consul kv export if it is a Consul snapshot` },
  ...WRAPPERS,
  {
    at: 0,
    hex: "73756e64736e6170",
    problem:
      "this is a Sundial snapshot; read its keys with export --from-backup, or restore it with kv_server --restore",
  },
  {
    at: 16,
    hex: "edda0ced",
    problem:
      'this is an etcd snapshot; restore it with etcd, then import the output of etcdctl get "" --prefix -w json',
  },
];

/**
 * Yields the text of each chunk, without a byte order mark.
 * @param chunks  UTF-8 or UTF-16 text. The first chunk must have at least two bytes, unless it is the only one.
 * @throws LineError if the file has a known binary format
 */
export async function* decodeChunks(chunks: AsyncIterable<Uint8Array>): AsyncGenerator<DecodedChunk, void> {
  let decode: ChunkDecoder | undefined;
  for await (const chunk of chunks) {
    decode ??= decoderFor(Buffer.from(chunk));
    yield decode(chunk);
  }
  if (decode !== undefined) yield decode();
}

/** Decodes the next chunk. A call without a chunk ends the input. */
type ChunkDecoder = (chunk?: Uint8Array) => DecodedChunk;

function decoderFor(head: Buffer): ChunkDecoder {
  const problem = problemOfFormat(head, BINARY_FORMATS);
  if (problem !== undefined) throw new LineError(1, problem);
  const lenient = new TextDecoder(encodingOf(head));
  const strict = new TextDecoder(lenient.encoding, { fatal: true });
  return (chunk) => {
    const options = { stream: chunk !== undefined };
    const text = lenient.decode(chunk, options);
    // Valid text can contain U+FFFD too, so only the strict decoder shows whether it stands for invalid bytes.
    try {
      strict.decode(chunk, options);
      return { text, isValid: true };
    } catch {
      return { text: text.split("\ufffd", 1)[0]!, isValid: false };
    }
  };
}
