import { encodingOf } from "../../base/text-encoding.ts";
import type { Json } from "../../json/index.ts";
import { Exit, Failure } from "./failure.ts";

export type Chunks = AsyncIterable<Uint8Array> | Iterable<Uint8Array>;

/** Text as people save it: UTF-8 or UTF-16, with or without a byte order mark. */
async function* textOf(chunks: Chunks): AsyncGenerator<string, void> {
  let decoder: InstanceType<typeof TextDecoder> | undefined;
  let head = Buffer.alloc(0);
  const decode = (bytes: Uint8Array, stream: boolean): string => {
    decoder ??= new TextDecoder(encodingOf(bytes), { fatal: true });
    try {
      return decoder.decode(bytes, { stream });
    } catch {
      throw new Failure(
        Exit.MISFIT,
        `the input is no text in ${decoder.encoding.toUpperCase()}: save it as UTF-8`,
      );
    }
  };
  for await (const chunk of chunks) {
    if (decoder !== undefined) yield decode(chunk, true);
    else {
      head = Buffer.concat([head, chunk]);
      if (head.length >= 2) yield decode(head, true);
    }
  }
  yield decode(decoder === undefined ? head : new Uint8Array(0), false);
}

const FORMS = {
  hex: { unit: 2, skipped: /[\s:]+/g, wrong: /[^0-9a-fA-F]/ },
  base64: { unit: 4, skipped: /[^\S\n]+/g, wrong: /[^\w+/=\n-]|===/ },
} as const;

/**
 * The bytes that text stands for. Base64 may be padded after each value. A line of it that ends within a group of four
 * must be the last: it could be wrapped as well as unpadded.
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
      throw misfit("a line is no multiple of 4 characters; pad it with =");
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
  /** Where it begins. */
  readonly line: number;
}

/** JSON values, one after the other: a line each, or over many lines. */
export async function* jsonIn(chunks: Chunks, limitBytes: number): AsyncGenerator<JsonAt, void> {
  const cutter = new JsonCutter(limitBytes);
  for await (const text of textOf(chunks)) yield* cutter.push(text);
  yield* cutter.end();
}

/** Finds where each value ends. What is in it is for `JSON.parse` to judge. */
class JsonCutter {
  private readonly limitBytes: number;
  private begun = "";
  private line = 1;
  /** Of the value that has begun; 0: none has. */
  private firstLine = 0;
  private depth = 0;
  private isInString = false;
  private isEscaped = false;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  *push(text: string): Generator<JsonAt, void> {
    let start = 0;
    for (let at = 0; at < text.length; at++) {
      const char = text[at]!;
      if (char === "\n") this.line += 1;
      const isSpace = char <= " " || char === "\ufeff";
      if (this.firstLine === 0) {
        start = at + Number(isSpace);
        if (isSpace) continue;
        this.firstLine = this.line;
      }
      if (!this.endsWith(char, isSpace)) continue;
      yield this.parsed(this.begun + text.slice(start, at + 1));
      start = at + 1;
    }
    this.begun += text.slice(start);
    if (this.begun.length > this.limitBytes)
      throw new Failure(Exit.MISFIT, `line ${this.firstLine}: a value is larger than --limit-mib allows`);
  }

  *end(): Generator<JsonAt, void> {
    if (this.firstLine !== 0) yield this.parsed(this.begun);
  }

  private endsWith(char: string, isSpace: boolean): boolean {
    if (this.isInString) {
      this.isInString = this.isEscaped || char !== '"';
      this.isEscaped = !this.isEscaped && char === "\\";
      return !this.isInString && this.depth === 0;
    }
    if (char === '"') this.isInString = true;
    else if (char === "{" || char === "[") this.depth += 1;
    else if (char === "}" || char === "]") return --this.depth <= 0;
    return isSpace && this.depth === 0;
  }

  private parsed(text: string): JsonAt {
    const { firstLine: line } = this;
    this.begun = "";
    this.firstLine = 0;
    try {
      return { value: JSON.parse(text), line };
    } catch (error) {
      const cause = /[\u201c\u201d]/.test(text) ? "; it has typographic quotes" : "";
      const problem = JSON.stringify((error as Error).message)
        .slice(1, -1)
        .replaceAll('\\"', '"');
      throw new Failure(Exit.MISFIT, `the value that begins in line ${line} is not JSON: ${problem}${cause}`);
    }
  }
}
