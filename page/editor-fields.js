import { bytesOfArray, bytesOfHex, bytesOfText, textOf } from "./bytes.js";
import { DURATION_UNITS, parseDuration } from "./duration.js";
import { button, element } from "./elements.js";
import { inLayoutOf } from "./json-layout.js";
import { formattedJson, isJsonDocument } from "./json-text.js";
import { FINAL_LINE_BREAK, inForm, whyNotText } from "./values.js";
import { count } from "./words.js";

/** @typedef {{ nodes: HTMLElement[], read: () => Promise<string> }} ValueField */

/** KV_VALUE_MAX, KV_LEASE_MIN_MS and KV_LEASE_MAX_MS in idl/kv.x. */
const VALUE_MAX_BYTES = 1 << 20;
const TTL_MIN_MS = 2_000;
const TTL_MAX_MS = 30 * 86_400_000;
const BYTE_ORDER_MARK = "\ufeff";

/** Lets the user type a value or choose a file. @param {string} value @returns {ValueField} */
export function valueField(value) {
  // A text field turns each line end into a newline.
  const isCrLf = value.includes("\r\n") && !/\r(?!\n)|(?<!\r)\n/.test(value);
  const obstacle =
    whyNotText(value) ??
    (value.includes("\r") && !isCrLf ? "has line endings that a text field would change" : undefined);
  const input = element("textarea", { spellcheck: "false" });
  const field =
    obstacle === undefined ? textField(input, textOf(value) ?? "", isCrLf) : hexField(input, value, obstacle);
  const typing = element("div", { class: "stack" }, ...field.nodes);
  const upload = element("input", { type: "file" });
  const remove = button("Remove file", () => {
    upload.value = "";
    showSource();
    input.focus();
  });
  const showSource = () => {
    typing.hidden = upload.value !== "";
    remove.hidden = upload.value === "";
  };
  upload.addEventListener("change", showSource);
  showSource();
  const read = () => {
    const file = upload.files?.[0];
    return file === undefined ? field.read() : readFile(file);
  };
  return { nodes: [typing, element("label", {}, "Upload a file", upload), remove], read };
}

/** @param {HTMLTextAreaElement} input @param {string} value @param {string} obstacle @returns {ValueField} */
function hexField(input, value, obstacle) {
  input.value = inForm(value, "Hex");
  const reason = element("p", {}, `The value is edited in hex, because it ${obstacle}.`);
  return {
    nodes: [element("label", {}, "Value, in hex", input), reason],
    read: async () => parseHex(input.value),
  };
}

/**
 * Edits text. JSON that is stored on one line is formatted for editing, and by default saved on one line again.
 * @param {HTMLTextAreaElement} input @param {string} stored @param {boolean} isCrLf @returns {ValueField}
 */
function textField(input, stored, isCrLf) {
  const formatted = stored.trim().includes("\n") ? undefined : formattedJson(stored);
  const mark = stored.startsWith(BYTE_ORDER_MARK) ? BYTE_ORDER_MARK : "";
  input.value = formatted ?? stored.slice(mark.length);
  const oneLine = element("input", { type: "checkbox" });
  oneLine.checked = formatted !== undefined;
  const format = button("Format JSON", () => {
    const start = input.value.startsWith(BYTE_ORDER_MARK) ? BYTE_ORDER_MARK : "";
    const lineEnd = input.value.endsWith("\n") ? "\n" : "";
    input.value = start + (formattedJson(input.value) ?? input.value.trim()) + lineEnd;
    offerFormat();
    input.focus();
  });
  const lineBreak = element("small", { role: "status" });
  const offerFormat = () => {
    lineBreak.textContent = input.value.endsWith("\n") ? FINAL_LINE_BREAK : "";
    format.hidden = [undefined, input.value.trim()].includes(formattedJson(input.value));
  };
  input.addEventListener("input", offerFormat);
  offerFormat();
  const read = async () => {
    if (oneLine.checked && input.value === formatted) return bytesOfText(stored);
    if (oneLine.checked && isJsonDocument(input.value)) return bytesOfText(inLayoutOf(input.value, stored));
    const text = isCrLf ? input.value.replaceAll("\n", "\r\n") : input.value;
    return bytesOfText(mark + text);
  };
  const choice = element("label", { class: "choice" }, oneLine, "Save JSON on one line, as it is stored now");
  /** @type {HTMLElement[]} */
  const nodes = [
    element("label", {}, "Value", input),
    element("div", { class: "row" }, oneLine.checked ? choice : "", format, lineBreak),
  ];
  if (isCrLf) nodes.push(element("p", {}, "This text is saved with CRLF line endings."));
  if (mark !== "") nodes.push(element("p", {}, "This text is saved with a byte order mark at its start."));
  return { nodes, read };
}

/** @param {File} file */
async function readFile(file) {
  if (file.size > VALUE_MAX_BYTES)
    throw new Error(`the file has ${count(file.size)} bytes; the limit is ${count(VALUE_MAX_BYTES)}`);
  const content = await file.arrayBuffer().catch(() => {
    throw new Error(`cannot read ${file.name}; if it has changed, choose it again`);
  });
  return bytesOfArray(new Uint8Array(content));
}

/** @param {string} text */
function parseHex(text) {
  const digits = text.replace(/\s/g, "");
  if (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits))
    throw new Error("write two hex digits for each byte");
  return bytesOfHex(digits);
}

/** Returns milliseconds, or undefined for an empty field. @param {string} text  such as "90s" or "1.5h" */
export function parseTtl(text) {
  if (text.trim() === "") return undefined;
  const ttlMs = parseDuration(text) ?? Number.NaN;
  if (ttlMs >= TTL_MIN_MS && ttlMs <= TTL_MAX_MS) return ttlMs;
  throw new Error(
    `the time to live must be between 2s and 30d, in the units ${DURATION_UNITS}; got "${text}"`,
  );
}
