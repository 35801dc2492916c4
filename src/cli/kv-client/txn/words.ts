import { decodeText, EncodingError } from "../../../base/text-encoding.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { parseData } from "../data-text.ts";

/** A position in a text, counted from 1; columns count characters. */
export interface TextPosition {
  readonly line: number;
  readonly column: number;
}

export interface Word extends TextPosition {
  /** The word as it was written, without its quotes. */
  readonly text: string;
  readonly isQuoted: boolean;
  readonly isBeforeComment?: boolean;
  /**
   * Returns the word's bytes, with escape sequences and hex decoded.
   * @throws TextError if `--hex` is set and the word is not valid hex
   */
  readonly bytes: () => Uint8Array;
}

/** A syntax error in the user's input, with its file, line and column. */
export class TextError extends CommandFailure {
  constructor(file: string, { line, column }: TextPosition, problem: string) {
    super(ExitCode.USAGE, `${file}:${line}:${column}: ${problem}`);
  }
}

const ESCAPED: Readonly<Record<string, string>> = { n: "\n", r: "\r", t: "\t", "\\": "\\", '"': '"' };
/** Matches a leading curly quote, which word processors substitute for a straight quote. */
export const STARTS_WITH_CURLY_QUOTE: RegExp = /^[\u2018-\u201f]/;

/** @throws TextError if the bytes are not text */
export function textOfFile(file: string, bytes: Buffer): string {
  try {
    return decodeText(bytes);
  } catch (error) {
    if (!(error instanceof EncodingError)) throw error;
    throw new TextError(
      file,
      error,
      String.raw`${error.message}, and write other bytes in double quotes, as in "\xff"`,
    );
  }
}

/**
 * Splits text into the words of each line, and omits lines without words. A # begins a comment. Double quotes support
 * the escapes \", \\, \n, \r, \t and \xHH. Text in single quotes is literal.
 * @throws TextError if a quote or an escape sequence is invalid
 */
export function wordsOf(file: string, text: string, isHex: boolean): Word[][] {
  return text
    .split(/\r\n|\r|\n/)
    .map((line, at) => wordsOfLine(file, line, at + 1, isHex))
    .filter(({ length }) => length > 0);
}

function wordsOfLine(file: string, source: string, line: number, isHex: boolean): Word[] {
  const words: Word[] = [];
  const pattern = /\s*(?:(#.*)|"((?:[^"\\]|\\.)*)"(?=\s|$)|'([^']*)'(?=\s|$)|([^\s"']\S*)|(\S.*))/uy;
  for (let match = pattern.exec(source); match !== null; match = pattern.exec(source)) {
    const [all, comment, quoted, literal, plain, wrong] = match;
    if (comment !== undefined) {
      if (words.length > 0) words.push({ ...words.pop()!, isBeforeComment: true });
      break;
    }
    const start = pattern.lastIndex - all.trimStart().length;
    const place = { line, column: [...source.slice(0, start)].length + 1 };
    if (wrong !== undefined)
      throw new TextError(file, place, `the closing ${wrong[0]} is missing, or is not followed by a space`);
    if (plain !== undefined && STARTS_WITH_CURLY_QUOTE.test(plain))
      throw new TextError(
        file,
        place,
        `${plain[0]} is a typographic quote; replace it with a straight quote, or put the text in straight quotes to keep it`,
      );
    const text = quoted ?? literal ?? plain!;
    const data = quoted === undefined ? text : unescaped(file, quoted, place);
    words.push({
      ...place,
      text,
      isQuoted: plain === undefined,
      bytes: () => bytesOf(file, place, data, isHex),
    });
  }
  return words;
}

function bytesOf(file: string, place: TextPosition, data: string | Buffer, isHex: boolean): Uint8Array {
  if (!isHex) return Buffer.from(data as string);
  try {
    return parseData(data.toString(), true);
  } catch (error) {
    if (error instanceof CommandFailure) throw new TextError(file, place, error.message);
    throw error;
  }
}

function unescaped(file: string, quoted: string, place: TextPosition): Buffer {
  const parts = quoted.split(/(\\x[0-9a-fA-F]{2}|\\.)/u);
  return Buffer.concat(
    parts.map((part) => {
      if (!part.startsWith("\\")) return Buffer.from(part);
      if (part.length === 4) return Buffer.from(part.slice(2), "hex");
      const character = ESCAPED[part[1]!];
      if (character !== undefined) return Buffer.from(character);
      throw new TextError(
        file,
        place,
        String.raw`${part} is not a valid escape sequence; write \\ for a backslash`,
      );
    }),
  );
}
