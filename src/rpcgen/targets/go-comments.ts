/**
 * Turns the comments of a `.x` file into Go comments that gofmt leaves unchanged. gofmt parses doc comments as
 * markup (https://go.dev/doc/comment) and prints them in a canonical form.
 */
import type { Doc } from "../syntax/ast.ts";

type Paragraph = readonly string[];

const LIST_ITEM = /^\s*([-+*•]|\d+[.)])\s/;
/** Matches a comment line that gofmt turns into a heading if it stands alone between two paragraphs. */
const HEADING = /^\p{Lu}(?:[^;:!?+*/=[\]{}_^°&§~%#@<">\\.']|\.(?! )|'(?=s\b))*(?<=[\p{L}\p{Nd}])$/u;

/** A comment that precedes a declaration. Indented paragraphs become code blocks. */
export function docComment(doc: Doc): string[] {
  const paragraphs = paragraphsOf(doc);
  // If every paragraph is indented, print them all as text, because gofmt removes indentation that all lines share.
  const allowsCode = !paragraphs.every(isCode);
  return paragraphs.flatMap((paragraph, index) => {
    const isInner = index > 0 && index < paragraphs.length - 1;
    const lines = allowsCode && isCode(paragraph) ? codeBlock(paragraph) : text(paragraph, isInner);
    return index === 0 ? lines : ["//", ...lines];
  });
}

/** A comment that a blank line separates from the next declaration, so that it keeps its layout. */
export function detachedComment(doc: Doc): string[] {
  return doc.map((line) => `// ${escaped(line)}`.trimEnd());
}

/** Replaces control characters, and escapes text that Go would read as a build constraint. */
function escaped(line: string): string {
  return line
    .replace(/(?!\t)[\p{Cc}\s]/gu, " ")
    .replace(/^(\s*)(\+build)/, "$1\\$2")
    .trimEnd();
}

function paragraphsOf(doc: Doc): Paragraph[] {
  const paragraphs = doc.map(escaped).join("\n").split("\n\n");
  return paragraphs
    .map((paragraph) => paragraph.split("\n").filter((line) => line !== ""))
    .filter((lines) => lines.length > 0);
}

function marginOf(paragraph: Paragraph): number {
  return paragraph.reduce((least, line) => Math.min(least, line.search(/\S/)), Number.POSITIVE_INFINITY);
}

/**
 * Whether a paragraph becomes a code block. A list is printed as text, because gofmt would merge an indented list with
 * the code that follows it.
 */
function isCode(paragraph: Paragraph): boolean {
  return marginOf(paragraph) > 0 && !LIST_ITEM.test(paragraph[0]!);
}

function codeBlock(paragraph: Paragraph): string[] {
  const margin = marginOf(paragraph);
  return paragraph.map((line) => `//\t${line.slice(margin)}`);
}

function text(paragraph: Paragraph, isInner: boolean): string[] {
  const lines = paragraph.map((line) =>
    line
      .trim()
      .replace(/^#\s+/, "# ")
      // Drop the colon from `[name]: URL`, or gofmt would move the line to the end of the comment as a link definition.
      .replace(/^(\[.*?\]):(?=\s+\w+:\/\/)/, "$1")
      .replace(/`{3,}/g, "~~~")
      .replaceAll("``", "“")
      .replaceAll("''", "”"),
  );
  const isHeading = isInner && lines.length === 1 && HEADING.test(lines[0]!);
  return lines.map((line) => (isHeading ? `// # ${line}` : `// ${line}`));
}
