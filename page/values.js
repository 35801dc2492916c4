import { hexOf, textOf } from "./bytes.js";
import { element } from "./elements.js";

/** @typedef {"Text" | "JSON" | "Hex"} Form */

/** Beyond so many lines that differ, both values are shown whole. */
const EDITS_MAX = 1_000;
/** JSON that would have so many lines is shown as it is: a browser takes seconds to draw them. */
const LINES_MAX = 20_000;

/** The forms in which a value can be shown, the best first. @param {string} bytes @returns {Form[]} */
export function formsOf(bytes) {
  const text = textOf(bytes);
  if (text === undefined || /[^\P{Cc}\t\r\n]/u.test(text)) return ["Hex"];
  return /^\s*[[{]/.test(text) && formattedJson(text) !== undefined
    ? ["JSON", "Text", "Hex"]
    : ["Text", "Hex"];
}

/** @param {string} bytes @param {Form} form */
export function inForm(bytes, form) {
  if (form === "Hex")
    return hexOf(bytes, " ")
      .replace(/ (.{1,47})/g, "$1\n")
      .trimEnd();
  const text = textOf(bytes) ?? "";
  return form === "JSON" ? (formattedJson(text) ?? text) : text;
}

/** Only spaces change: `JSON.stringify` would round large numbers, and drop fields that are there twice. @param {string} text */
function formattedJson(text) {
  if (text.split(/[,[\]{}]/, LINES_MAX).length === LINES_MAX) return undefined;
  try {
    JSON.parse(text);
  } catch {
    return undefined;
  }
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.min(depth, 20))}`;
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\s+|[[{]\s*[\]}]|[[\]{},:]/g, (token) => {
    if (token === "{" || token === "[") depth += 1;
    if (token === "}" || token === "]") depth -= 1;
    if (["{", "[", ","].includes(token)) return token + newLine();
    if (token === "}" || token === "]") return newLine() + token;
    return token === ":" ? ": " : token.trim();
  });
}

/**
 * Returns the syntax error in `after`, if it would replace a valid JSON object or array. Other values, such as 8080,
 * are often valid JSON only by chance.
 * @param {string} before @param {string} after
 */
export function breaksJson(before, after) {
  const isDocument = /^\s*[[{]/.test(textOf(before) ?? "") && jsonErrorIn(before) === undefined;
  return isDocument ? jsonErrorIn(after) : undefined;
}

/** @param {string} bytes */
function jsonErrorIn(bytes) {
  const text = textOf(bytes);
  if (text === undefined) return "It is not UTF-8 text";
  try {
    JSON.parse(text.replace(/^\ufeff/, ""));
    return undefined;
  } catch (error) {
    return /** @type {SyntaxError} */ (error).message;
  }
}

/** The lines that differ, with some around them. @param {string | undefined} before @param {string | undefined} after */
export function differences(before, after) {
  const forms = [before, after].flatMap((bytes) => (bytes === undefined ? [] : [formsOf(bytes)]));
  const form = forms[0]?.find((one) => forms.every((others) => others.includes(one))) ?? "Hex";
  const [old = "", now = ""] = [before, after].map((bytes) =>
    bytes === undefined ? "" : `${inForm(bytes, form)}\n`,
  );
  const { structuredPatch } = /** @type {{ Diff: typeof import("diff") }} */ (
    /** @type {unknown} */ (globalThis)
  ).Diff;
  const hunks = structuredPatch("", "", old, now, "", "", { context: 2, maxEditLength: EDITS_MAX })?.hunks;
  const lines = hunks?.flatMap((hunk, at) => [...(at > 0 ? ["…"] : []), ...hunk.lines]) ?? [
    `-${old}`,
    `+${now}`,
  ];
  const made = element("pre", {});
  for (const line of lines)
    made.append(element(line[0] === "+" ? "ins" : line[0] === "-" ? "del" : "span", {}, line));
  if (lines.length === 0)
    made.append(before === after ? "The value is the same." : "Only whitespace differs.");
  return made;
}
