import type { Source } from "../source.ts";
import type { Doc } from "./ast.ts";
import type { Comment } from "./token.ts";

const BANNER = /^[-*=_#\s]+$/;

/** Returns the consecutive comments directly above a line, stopping at a blank line. */
export function commentsAbove(
  comments: readonly Comment[],
  line: number,
  source: Source,
  isFree: (comment: Comment) => boolean = () => true,
): Comment[] {
  let first = comments.length;
  let next = line;
  for (let comment = comments[first - 1]; comment !== undefined; comment = comments[first - 1]) {
    const isAbove = comment.span.source === source && comment.endLine >= next - 1;
    if (!isAbove || !isFree(comment)) break;
    first -= 1;
    next = comment.line;
  }
  return comments.slice(first);
}

/** Returns the text lines of comments, without markers, banners and common indentation. */
export function commentText(comments: readonly Comment[]): string[] {
  const lines: string[] = [];
  for (const [index, comment] of comments.entries()) {
    const before = comments[index - 1];
    const isApart =
      before !== undefined && (comment.line > before.endLine + 1 || comment.line < comment.endLine);
    if (isApart) lines.push("");
    for (const line of linesOf(comment.text)) lines.push(line);
  }
  return lines;
}

/** Joins several comments of one definition as separate paragraphs. */
export function paragraphs(...docs: Doc[]): Doc {
  return docs.filter((doc) => doc.length > 0).flatMap((doc, index) => (index === 0 ? doc : ["", ...doc]));
}

function linesOf(text: string): string[] {
  if (text.startsWith("//")) return lineOf(text);
  const [first = "", ...rest] = text
    .slice(2, -2)
    .split(/\r\n?|\n/)
    .map(withoutBorder);
  const body = rest.filter((line) => line !== "");
  const starred = body.length > 0 && body.every((line) => /^\s*\*/.test(line));
  const unstarred = starred ? rest.map((line) => line.replace(/^\s*\* ?/, "")) : dedent(rest);
  const lines = [first.replace(/^\**\s*/, ""), ...unstarred].map((line) => (BANNER.test(line) ? "" : line));
  const isWanted = (line: string, index: number): boolean => line !== "" || (lines[index - 1] ?? "") !== "";
  const wanted = lines.filter(isWanted);
  return wanted.at(-1) === "" ? wanted.slice(0, -1) : wanted;
}

/** Returns the text of a `//` comment, escaping any sequence that would end a block comment. */
function lineOf(text: string): string[] {
  const line = text
    .replace(/^\/+ ?/, "")
    .trimEnd()
    .replaceAll("*/", "*\\/");
  return line === "" || BANNER.test(line) ? [] : [line];
}

/** Removes trailing whitespace and the right-hand border of a boxed comment. */
function withoutBorder(line: string): string {
  const text = line.trimEnd();
  let end = text.length;
  while (text[end - 1] === "*") end -= 1;
  const inside = text.slice(0, end);
  return end < text.length && /\s\s$/.test(inside.slice(-2)) ? inside.trimEnd() : text;
}

function dedent(lines: readonly string[]): string[] {
  let shared = Number.POSITIVE_INFINITY;
  for (const line of lines) {
    if (line !== "") shared = Math.min(shared, line.length - line.trimStart().length);
  }
  return lines.map((line) => line.slice(shared));
}
