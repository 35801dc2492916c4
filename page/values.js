import { hexOf, INVISIBLE, textOf } from "./bytes.js";
import { button, element } from "./elements.js";
import { differInLayout } from "./json-layout.js";
import { formattedJson, isJsonDocument, jsonErrorIn } from "./json-text.js";
import { size } from "./words.js";

/** @typedef {"Text" | "JSON" | "Hex"} Form */

/** Beyond so many lines that differ, both values are shown whole. */
const EDITS_MAX = 1_000;
/** Larger values are compared only on request, because the page does not respond meanwhile. @type {Record<Form, number>} */
const COMPARED_BYTES = { Text: 256 << 10, JSON: 256 << 10, Hex: 32 << 10 };
/** The most invisible characters that are marked in one text. */
const MARKS_MAX = 1_000;
/** Whitespace at the end of a line, or an invisible character other than a tab or a line ending. */
const MARKED = new RegExp(String.raw`(?<![ \t])[ \t]+(?=\r?$)|(?![\t\n]|\r\n)${INVISIBLE.source}`, "gmu");

export const FINAL_LINE_BREAK = "The value ends with a line break.";

/** Completes the sentence "The value …", or returns undefined for text. @param {string} bytes */
export function whyNotText(bytes) {
  const text = textOf(bytes);
  if (text === undefined) return "is not UTF-8 text";
  return /[^\P{Cc}\t\r\n]/u.test(text) ? "has control characters" : undefined;
}

/** The forms in which a value can be shown, the best first. @param {string} bytes @returns {Form[]} */
export function formsOf(bytes) {
  if (whyNotText(bytes) !== undefined) return ["Hex"];
  return formattedJson(textOf(bytes) ?? "") === undefined ? ["Text", "Hex"] : ["JSON", "Text", "Hex"];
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

/** Returns the nodes for a text, with its invisible characters marked. Copying them gives the text unchanged. @param {string} text */
export function withMarks(text) {
  /** @type {(Node | string)[]} */
  const nodes = [];
  let end = 0;
  for (const { 0: found, index } of text.matchAll(MARKED)) {
    if (nodes.length === 2 * MARKS_MAX) break;
    const code = (found.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, "0");
    const attributes = /^[ \t]/.test(found)
      ? { title: "Whitespace at the end of the line" }
      : { title: "Invisible character", "data-code": found === "\r" ? "CR" : `U+${code}` };
    nodes.push(text.slice(end, index), element("mark", attributes, found));
    end = index + found.length;
  }
  return [...nodes, text.slice(end)];
}

/** Returns the syntax error in `after`, if it would replace a JSON document. @param {string} before @param {string} after */
export function breaksJson(before, after) {
  if (!isJsonDocument(textOf(before) ?? "")) return undefined;
  const text = textOf(after);
  return text === undefined ? "It is not UTF-8 text" : jsonErrorIn(text);
}

/** The lines that differ, with some around them. @param {string | undefined} before @param {string | undefined} after */
export function differences(before, after) {
  const forms = [before, after].flatMap((bytes) => (bytes === undefined ? [] : [formsOf(bytes)]));
  const form = forms[0]?.find((one) => forms.every((others) => others.includes(one))) ?? "Hex";
  const made = element("div", {});
  const compare = () => {
    made.replaceChildren(differencesIn(form, before, after));
    if (form !== "JSON" || before === undefined || after === undefined) return;
    // Formatting both documents hides the changes of their whitespace.
    if (differInLayout(textOf(before) ?? "", textOf(after) ?? ""))
      made.append(
        element("small", {}, "The whitespace has changed. As stored:"),
        differencesIn("Text", before, after),
      );
  };
  const bytes = Math.max(before?.length ?? 0, after?.length ?? 0);
  if (bytes <= COMPARED_BYTES[form]) compare();
  else
    made.append(
      element("p", { class: "deferred" }, button(`Show the differences in ${size(bytes)}`, compare)),
    );
  return made;
}

/** Shows a version whose predecessor is not known, so that no part of it appears as added. @param {string | undefined} value */
export function withoutPredecessor(value) {
  const note = element("small", {}, "The previous value has been compacted, so the change is unknown.");
  if (value === undefined) return [note];
  const form = formsOf(value)[0] ?? "Hex";
  const part =
    value.length > COMPARED_BYTES[form] ? `The value has ${size(value.length)}.` : inForm(value, form);
  return [note, element("pre", {}, ...withMarks(part))];
}

/** @param {Form} form @param {string | undefined} before @param {string | undefined} after */
function differencesIn(form, before, after) {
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
  for (const line of lines) {
    const tag = line[0] === "+" ? "ins" : line[0] === "-" ? "del" : "span";
    made.append(element(tag, {}, ...(tag === "span" ? [line] : withMarks(line))));
  }
  if (lines.length === 0)
    made.append(before === after ? "The value is the same." : "Only whitespace differs.");
  return made;
}
