/*
 * Changes the layout of JSON. Only the whitespace between tokens changes, because `JSON.parse` followed by
 * `JSON.stringify` would round large numbers, turn 1.0 into 1, reorder numeric names and drop duplicate names.
 */

/** JSON that would have this many lines is not formatted, because a browser takes seconds to draw them. */
const LINES_MAX = 20_000;
const INDENTATION_MAX = 20;
/** A string, whitespace, an empty object or array, or a punctuation mark. */
const TOKEN = /"[^"\\]*(?:\\.[^"\\]*)*"|\s+|[[{]\s*[\]}]|[[\]{},:]/g;

/** Returns the syntax error in JSON text, if it has one. A byte order mark is allowed. @param {string} text */
export function jsonErrorIn(text) {
  try {
    JSON.parse(text.replace(/^\ufeff/, ""));
    return undefined;
  } catch (error) {
    return /** @type {SyntaxError} */ (error).message;
  }
}

/** Whether the text is a JSON object or array. Other values, such as 8080, are often JSON by chance. @param {string} text */
export function isJsonDocument(text) {
  return /^\s*[[{]/.test(text) && jsonErrorIn(text) === undefined;
}

/** Returns the text with one member per line, or undefined if it is not a JSON document or too long. @param {string} text */
export function formattedJson(text) {
  if (text.split(/[,[\]{}]/, LINES_MAX).length === LINES_MAX || !isJsonDocument(text)) return undefined;
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, INDENTATION_MAX))}`;
  return text.replace(TOKEN, (token) => {
    if (token === "{" || token === "[") depth += 1;
    if (token === "}" || token === "]") depth -= 1;
    if (["{", "[", ","].includes(token)) return token + newLine();
    if (token === "}" || token === "]") return newLine() + token;
    return token === ":" ? ": " : withoutSpace(token);
  });
}

/** @param {string} token */
function withoutSpace(token) {
  return token.startsWith('"') ? token : token.replace(/\s+/g, "");
}
