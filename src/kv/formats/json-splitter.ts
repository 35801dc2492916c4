import { decodeStream, EncodingError } from "../../base/text-encoding.ts";
import { LineError } from "./line-error.ts";

export interface SplitValue {
  readonly value: unknown;
  /** The JSON text of the value. */
  readonly text: string;
  /** The line on which the value starts. */
  readonly line: number;
  /** True for an element of a top-level array. */
  readonly isListed: boolean;
}

export interface SplitOptions {
  /** The maximum length of one value, in characters, and the message for a longer one. */
  readonly limit: { readonly length: number; readonly message: string };
  /**
   * Set if the input is a series of objects. Then top-level arrays, and arrays in the given `fields` of a top-level
   * object, are split into their elements. The enclosing object follows its elements, with an empty array.
   */
  readonly objects?: { readonly fields: readonly string[] };
}

/** Matches the next element of a list, if it is an object on one line, without escapes, arrays or inner objects. */
const FLAT_ELEMENT = /,?\{[^"{}[\]\r\n]*(?:"[^"\\\r\n]*"[^"{}[\]\r\n]*){0,64}\}/y;

/** Splits a stream of text into JSON values. It only finds where each value ends, and `JSON.parse` validates the value. */
export class JsonSplitter {
  private readonly options: SplitOptions;
  private currentLine = 1;
  private previous = "";
  /** The part of the current value that came in earlier chunks. */
  private pending = "";
  /** The line on which the current value starts, or 0 between values. */
  private firstLine = 0;
  private depth = 0;
  private isInString = false;
  private isEscaped = false;
  /** The array that is being split, with the start of the object that encloses it. */
  private list: { readonly head: string; readonly line: number } | undefined;

  constructor(options: SplitOptions) {
    this.options = options;
  }

  /**
   * Yields the text of a file, for `push`.
   * @throws LineError at bytes that are not text
   */
  async *decode(chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>): AsyncGenerator<string, void> {
    try {
      yield* decodeStream(chunks);
    } catch (error) {
      throw error instanceof EncodingError
        ? new LineError(this.currentLine + error.line - 1, error.message)
        : error;
    }
  }

  /** Consumes a chunk of text, and yields the values that it completes. Throws a `LineError` for invalid input. */
  *push(text: string): Generator<SplitValue, void> {
    for (let start = 0; start < text.length;) {
      const end = text.indexOf("\n", start) + 1 || text.length;
      const line = text.slice(start, end);
      const value = this.parseWholeLine(line);
      if (value === undefined) yield* this.scan(line);
      else yield { value, text: line, line: this.currentLine++, isListed: false };
      start = end;
    }
    const { limit } = this.options;
    if (this.pending.length > limit.length) throw new LineError(this.firstLine, limit.message);
  }

  /**
   * Returns the last value, if only the end of the input terminates it.
   * @throws LineError if the input ends within a value
   */
  end(): SplitValue[] {
    const cutOff = (line: number, closer: string): LineError =>
      new LineError(line, `a ${closer} is missing, or the input is cut off`);
    if (this.depth > 0) throw cutOff(this.firstLine, this.pending.startsWith("[") ? "]" : "}");
    if (this.list !== undefined) throw cutOff(this.currentLine, "]");
    return this.firstLine === 0 ? [] : [this.parse(this.pending)];
  }

  /** The fast path for JSON lines. Returns undefined if the line has to be scanned. */
  private parseWholeLine(line: string): object | undefined {
    if (this.firstLine !== 0 || this.list !== undefined || !line.endsWith("}\n")) return undefined;
    try {
      const value: object = JSON.parse(line);
      return this.options.objects?.fields.some((name) => name in value) ? undefined : value;
    } catch {
      return undefined;
    }
  }

  private *scan(text: string): Generator<SplitValue, void> {
    let start = 0;
    for (let at = 0; at < text.length; at++) {
      const element = this.flatElementAt(text, at);
      if (element !== undefined) {
        at = FLAT_ELEMENT.lastIndex - 1;
        this.previous = "}";
        this.firstLine = this.currentLine;
        yield this.parse(element);
        continue;
      }
      const char = text[at]!;
      if (char === "\r" || (char === "\n" && this.previous !== "\r")) {
        if (this.isInString) throw new LineError(this.currentLine, 'a " is missing');
        this.currentLine += 1;
      }
      this.previous = char;
      if (this.firstLine === 0) {
        if (!this.startsValue(char)) continue;
        start = at;
      }
      if (char === "[" && !this.isInString && this.startsList(this.pending + text.slice(start, at))) continue;
      if (this.endsValue(char)) yield this.parse(this.pending + text.slice(start, at + 1));
    }
    if (this.firstLine !== 0) this.pending += text.slice(start);
  }

  /** The fast path for a long list, such as etcd's. Returns undefined if the next element has to be scanned. */
  private flatElementAt(text: string, at: number): string | undefined {
    if (this.firstLine !== 0 || this.list === undefined) return undefined;
    FLAT_ELEMENT.lastIndex = at;
    if (!FLAT_ELEMENT.test(text)) return undefined;
    return text.slice(text[at] === "," ? at + 1 : at, FLAT_ELEMENT.lastIndex);
  }

  /** Handles a character between values. */
  private startsValue(char: string): boolean {
    const { list, currentLine: line } = this;
    const { objects } = this.options;
    if (char.trim() === "") return false;
    if (objects === undefined) this.firstLine = char < " " ? 0 : line;
    else if (char === "{") this.firstLine = line;
    else if (char === "[" && list === undefined) this.list = { head: "", line };
    else if (char === "]" && list !== undefined) {
      this.list = undefined;
      if (list.head === "") return false;
      this.pending = `${list.head}[`;
      this.firstLine = list.line;
      this.depth = 2;
    } else if (char !== ",")
      throw new LineError(line, `expected {, but found ${JSON.stringify(char)}`, "checkPairFormat");
    return this.firstLine !== 0;
  }

  private startsList(head: string): boolean {
    const { objects } = this.options;
    if (objects === undefined || this.depth !== 1 || this.list !== undefined) return false;
    if (!objects.fields.includes(/"(\w+)"\s*:\s*$/.exec(head.slice(-100))?.[1] ?? "")) return false;
    this.list = { head, line: this.firstLine };
    this.reset();
    return true;
  }

  private endsValue(char: string): boolean {
    if (this.isInString) {
      this.isInString = this.isEscaped || char !== '"';
      this.isEscaped = !this.isEscaped && char === "\\";
      return !this.isInString && this.depth === 0;
    }
    if (char === '"') this.isInString = true;
    else if (char === "{" || char === "[") this.depth += 1;
    else if (char === "}" || char === "]") return --this.depth <= 0;
    return this.depth === 0 && char <= " ";
  }

  private parse(text: string): SplitValue {
    const line = this.firstLine;
    this.reset();
    try {
      return { value: JSON.parse(text), text, line, isListed: this.list?.head === "" };
    } catch (error) {
      const { message } = error as Error;
      const offset = Number(/ at position (\d+)/.exec(message)?.[1] ?? 0);
      const linesBefore = text.slice(0, offset).split(/\r\n|\r|\n/).length - 1;
      const remedy = this.options.objects === undefined ? undefined : "checkPairFormat";
      throw new LineError(line + linesBefore, `this is not JSON: ${syntaxProblem(text, message)}`, remedy);
    }
  }

  private reset(): void {
    this.pending = "";
    this.firstLine = 0;
    this.depth = 0;
  }
}

function syntaxProblem(text: string, parserMessage: string): string {
  if (/[\u201c\u201d]/.test(text)) return "it has typographic quotes";
  if (text.includes("\u00a0")) return "it has a no-break space";
  return parserMessage.replace(/ (in JSON )?at position.*|, (\.\.\.)?".*/s, "").replace(/\p{Cc}/gu, "?");
}
