/** Writes JSON as text, because a number that passes through `JSON.parse` can lose digits. */
import type { DocumentNode } from "./document.ts";

/** Matches a string, an empty list or object, a punctuation mark, or a literal. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\[\s*\]|\{\s*\}|[[\]{},:]|[^\s[\]{},:]+/g;
/** Deeper levels are not indented further, so that the output grows no faster than the input. */
const INDENTED_LEVELS_MAX = 64;

/** Returns a document as JSON without indentation. A list or object in a value keeps its own spacing. */
export function jsonOfDocument(node: DocumentNode): string {
  switch (node.kind) {
    case "map": {
      const fields = Array.from(
        node.entries,
        ([name, value]) => `${JSON.stringify(name)}:${jsonOfDocument(value)}`,
      );
      return `{${fields.join(",")}}`;
    }
    case "string":
      return JSON.stringify(node.text);
    case "boolean":
      return node.text.toLowerCase();
    case "null":
      return "null";
    case "number":
    case "json":
      return node.text;
  }
}

/** Splits valid JSON into its tokens. An empty list or object is one token. */
export function* jsonTokens(json: string): Generator<string, void> {
  for (const [token] of json.matchAll(TOKEN))
    yield token[0] === "[" || token[0] === "{" ? token.replace(/\s+/, "") : token;
}

/** Whether two valid JSON texts differ only in their spacing and their escapes. */
export function hasSameContent(a: string, b: string): boolean {
  const compact = (json: string): string =>
    Array.from(jsonTokens(json), (token) =>
      token[0] === '"' ? JSON.stringify(JSON.parse(token)) : token,
    ).join("");
  return a === b || compact(a) === compact(b);
}

/** Returns valid JSON with one item on each line, as `JSON.stringify` indents it. */
export function indentJson(json: string): string {
  let depth = 0;
  const newLine = (): string => `\n${"  ".repeat(Math.min(depth, INDENTED_LEVELS_MAX))}`;
  let indented = "";
  for (const token of jsonTokens(json)) {
    if (token === "[" || token === "{") {
      depth += 1;
      indented += token + newLine();
    } else if (token === "]" || token === "}") {
      depth -= 1;
      indented += newLine() + token;
    } else if (token === ",") indented += token + newLine();
    else indented += token === ":" ? ": " : token;
  }
  return indented;
}
