/** What is wrong in a line of the input. */
export class LineError extends Error {
  readonly line: number;

  constructor(line: number, problem: string) {
    super(problem);
    this.line = line;
  }
}

export interface ObjectAt {
  readonly fields: Readonly<Record<string, unknown>>;
  /** Where it begins. */
  readonly line: number;
  /** It stands in an array at the top. */
  readonly isListed: boolean;
}

/** Of one object: the largest value, with six characters for each byte, and to spare. */
const CHARACTERS_MAX = 16 << 20;
const BEFORE_PAIRS = /"(?:kvs|pairs)"\s*:\s*$/;
const [QUOTE, BACKSLASH, CR, LF] = [0x22, 0x5c, 0x0d, 0x0a];
const [OPEN_BRACE, CLOSE_BRACE, OPEN_BRACKET, CLOSE_BRACKET, COMMA] = [0x7b, 0x7d, 0x5b, 0x5d, 0x2c];

/**
 * Cuts a stream of JSON into objects: those at the top, those of an array at the top, and those of the array `kvs` or
 * `pairs` in an object, which itself follows without them. What is inside each is for `JSON.parse` to judge.
 */
export class ObjectCutter {
  private line = 1;
  private before = 0;
  /** Of the object that has begun, as far as it was in earlier texts. */
  private begun = "";
  private firstLine = 0;
  private depth = 0;
  private isInString = false;
  private isEscaped = false;
  /** The array that is open, and the beginning of the object around it. */
  private list: { readonly head: string; readonly line: number } | undefined;

  /** @throws LineError */
  push(text: string): ObjectAt[] {
    const found: ObjectAt[] = [];
    let start = 0;
    for (let at = 0; at < text.length; at++) {
      const code = text.charCodeAt(at);
      if (code === 0xfffd) throw new LineError(this.line, "this is not UTF-8: save the file as that");
      if (this.isInString) {
        if (code === LF || code === CR) throw new LineError(this.line, 'a " is missing');
        this.isInString = this.isEscaped || code !== QUOTE;
        this.isEscaped = !this.isEscaped && code === BACKSLASH;
        continue;
      }
      if (code === CR || (code === LF && this.before !== CR)) this.line += 1;
      this.before = code;
      if (this.depth === 0) {
        this.between(code);
        start = at;
      } else if (code === QUOTE) this.isInString = true;
      else if (code === OPEN_BRACKET && this.opensPairs(this.begun + text.slice(start, at))) this.depth = 0;
      else if (code === OPEN_BRACE) this.depth += 1;
      else if (code === CLOSE_BRACE && --this.depth === 0)
        found.push(this.parsed(this.begun + text.slice(start, at + 1)));
    }
    if (this.depth > 0) this.begun += text.slice(start);
    if (this.begun.length > CHARACTERS_MAX) this.end();
    return found;
  }

  /** @throws LineError */
  end(): void {
    if (this.depth > 0) throw new LineError(this.firstLine, "a } is missing, or the file is cut off");
    if (this.list !== undefined) throw new LineError(this.line, "a ] is missing, or the file is cut off");
  }

  private between(code: number): void {
    const { list, line } = this;
    const character = String.fromCharCode(code);
    if (code === OPEN_BRACE) [this.depth, this.begun, this.firstLine] = [1, "", line];
    else if (code === OPEN_BRACKET && list === undefined) this.list = { head: "", line };
    else if (code === CLOSE_BRACKET && list !== undefined) {
      this.list = undefined;
      if (list.head !== "") [this.depth, this.begun, this.firstLine] = [1, `${list.head}[`, list.line];
    } else if (code !== COMMA && character.trim() !== "")
      throw new LineError(
        line,
        `${JSON.stringify(character)} stands where a { should: the formats are those of export, etcdctl get -w json and consul kv export`,
      );
  }

  private opensPairs(head: string): boolean {
    const opens = this.depth === 1 && this.list === undefined && BEFORE_PAIRS.test(head.slice(-100));
    if (opens) [this.list, this.begun] = [{ head, line: this.firstLine }, ""];
    return opens;
  }

  private parsed(text: string): ObjectAt {
    const { firstLine: line, list } = this;
    this.begun = "";
    try {
      return { fields: JSON.parse(text), line, isListed: list?.head === "" };
    } catch (error) {
      const cause = /[\u201c\u201d]/.test(text)
        ? "it has typographic quotes"
        : /\u00a0/.test(text)
          ? "it has a no-break space"
          : undefined;
      const offset = Number(/ at position (\d+)/.exec((error as Error).message)?.[1] ?? 0);
      const problem =
        cause ?? (error as Error).message.replace(/ (in JSON )?at position.*|, (\.\.\.)?".*/s, "");
      throw new LineError(
        line + text.slice(0, offset).split(/\r\n|\r|\n/).length - 1,
        `this is not JSON: ${problem.replace(/\p{Cc}/gu, "?")}`,
      );
    }
  }
}
