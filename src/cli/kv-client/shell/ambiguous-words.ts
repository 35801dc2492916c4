import { STARTS_WITH_CURLY_QUOTE } from "../txn/words.ts";

/** A part of a word: quoted text, an escaped character, or plain text. */
const PART = /"(?:[^"\\]|\\.)*"|'[^']*'|\\.?|[^\s"'\\]+/gs;
const WORD = new RegExp(`(?:${PART.source})+`, "gs");

/**
 * Returns the first word whose quotes or backslashes may be meant as data, such as `{"a":1}` or `C:\temp`. Shell rules
 * would silently remove them. The words of a job's command, after `KEY VALUE --`, are not checked.
 * @param argumentsBefore  counts the arguments before the word at an index, without options and their values
 */
export function ambiguousWord(line: string, argumentsBefore: (at: number) => number): string | undefined {
  const words: string[] = line.match(WORD) ?? [];
  const commandAt = words.findIndex((word, at) => word === "--" && argumentsBefore(at) >= 2);
  return words.slice(0, commandAt === -1 ? undefined : commandAt).find(isAmbiguous);
}

function isAmbiguous(word: string): boolean {
  if (STARTS_WITH_CURLY_QUOTE.test(word)) return true;
  const parts: string[] = word.match(PART) ?? [];
  return parts.some((part, at) => {
    if (part.startsWith("\\")) return /^\\[\p{L}\p{N}.]?$/u.test(part);
    const before = parts[at - 1];
    const isQuoteAfterPlainText = /^["']/.test(part) && before !== undefined && !/^["'\\]/.test(before);
    if (!isQuoteAfterPlainText) return false;
    // Accept quotes within a word if they are ordinary shell quoting, as in --ttl="1h", cfg/"a b"/c and user:"Ann B".
    const protectsSpaces = at === 1 && parts.length === 2 && /\s/.test(part);
    return !(/^--[\w-]+=$|\/$/.test(before) || protectsSpaces);
  });
}
