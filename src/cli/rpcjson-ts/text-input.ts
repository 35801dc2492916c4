import { decodeStream, EncodingError } from "../../base/text-encoding.ts";
import type { Json } from "../../json/index.ts";
import { JsonSplitter } from "../../kv/formats/json-splitter.ts";
import { LineError } from "../../kv/formats/line-error.ts";
import { Exit, Failure } from "./failure.ts";

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

async function* textOf(chunks: Chunks): AsyncGenerator<string, void> {
  try {
    yield* decodeStream(chunks);
  } catch (error) {
    throw error instanceof EncodingError
      ? new Failure(Exit.MISFIT, `cannot read the input: ${error.message}`)
      : error;
  }
}

const FORMS = {
  hex: { unit: 2, skipped: /[\s:]+/g, wrong: /[^0-9a-fA-F]/ },
  base64: { unit: 4, skipped: /[^\S\n]+/g, wrong: /[^\w+/=\n-]|===/ },
} as const;

/**
 * Decodes a stream of hex or base64. Base64 may be padded after each value. Only its last line may end within a group
 * of four characters, because elsewhere a wrapped line cannot be distinguished from an unpadded value.
 */
export async function* bytesIn(chunks: Chunks, form: "hex" | "base64"): AsyncGenerator<Uint8Array, void> {
  const { unit, skipped, wrong } = FORMS[form];
  const misfit = (problem: string): Failure =>
    new Failure(Exit.MISFIT, `the input is not ${form}: ${problem}`);
  let rest = "";
  for await (const piece of textOf(chunks)) {
    const text = rest + piece.replace(skipped, "");
    const bad = wrong.exec(text)?.[0];
    if (bad !== undefined) throw misfit(`it has ${JSON.stringify(bad)}`);
    const lines = text.split("\n").filter((line) => line !== "");
    const last = lines.pop() ?? "";
    if (lines.some(({ length }) => length % unit !== 0))
      throw misfit("the length of a line is not a multiple of 4; pad it with =");
    const end = last.length - (last.length % unit);
    rest = last.slice(end) + (end < last.length && text.endsWith("\n") ? "\n" : "");
    const values = [...lines, last.slice(0, end)].join("").split(/(?<==)(?!=)/);
    if (values.some((value) => value.includes("=") && value.length % unit !== 0))
      throw misfit("it has a stray =");
    yield Buffer.concat(values.map((value) => Buffer.from(value, form)));
  }
  if (rest.trim().length === 1) throw misfit("it ends in the middle of a byte");
  yield Buffer.from(rest.trim(), form);
}

export interface JsonAt {
  readonly value: Json;
  /** The line on which the value begins. */
  readonly line: number;
}

/** Yields consecutive JSON values from a stream. A value may span several lines. */
export async function* jsonIn(chunks: Chunks, limitBytes: number): AsyncGenerator<JsonAt, void> {
  const splitter = new JsonSplitter({
    limit: { length: limitBytes, message: "a value is larger than --limit-mib allows" },
  });
  try {
    for await (const text of splitter.decode(chunks)) yield* splitter.push(text) as Iterable<JsonAt>;
    yield* splitter.end() as Iterable<JsonAt>;
  } catch (error) {
    throw error instanceof LineError
      ? new Failure(Exit.MISFIT, `line ${error.line}: ${error.message}`)
      : error;
  }
}
