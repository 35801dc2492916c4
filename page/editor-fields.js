import { bytesOfArray, bytesOfHex, bytesOfText, textOf } from "./bytes.js";
import { DURATION_UNITS, parseDuration } from "./duration.js";
import { button, element } from "./elements.js";
import { formattedJson, isJsonDocument, jsonOnOneLine } from "./json-text.js";
import { formsOf, inForm } from "./values.js";
import { count } from "./words.js";

/** @typedef {{ nodes: HTMLElement[], read: () => Promise<string> }} ValueField */

/** KV_VALUE_MAX, KV_LEASE_MIN_MS and KV_LEASE_MAX_MS in idl/kv.x. */
const VALUE_MAX_BYTES = 1 << 20;
const TTL_MIN_MS = 2_000;
const TTL_MAX_MS = 30 * 86_400_000;

/** Lets the user type a value or choose a file. @param {string} value @returns {ValueField} */
export function valueField(value) {
  // A text field turns each line end into a newline.
  const isCrLf = value.includes("\r\n") && !/\r(?!\n)|(?<!\r)\n/.test(value);
  const isHex = !formsOf(value).includes("Text") || (value.includes("\r") && !isCrLf);
  const input = element("textarea", { spellcheck: "false" });
  const field = isHex ? hexField(input, value) : textField(input, textOf(value) ?? "", isCrLf);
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

/** @param {HTMLTextAreaElement} input @param {string} value @returns {ValueField} */
function hexField(input, value) {
  input.value = inForm(value, "Hex");
  return { nodes: [element("label", {}, "Value, in hex", input)], read: async () => parseHex(input.value) };
}

/**
 * Edits text. JSON that is stored on one line is formatted for editing, and by default saved on one line again.
 * @param {HTMLTextAreaElement} input @param {string} stored @param {boolean} isCrLf @returns {ValueField}
 */
function textField(input, stored, isCrLf) {
  const formatted = stored.trim().includes("\n") ? undefined : formattedJson(stored);
  input.value = formatted ?? stored;
  const oneLine = element("input", { type: "checkbox" });
  oneLine.checked = formatted !== undefined;
  const format = button("Format JSON", () => {
    const lineEnd = input.value.endsWith("\n") ? "\n" : "";
    input.value = (formattedJson(input.value) ?? input.value) + lineEnd;
    offerFormat();
    input.focus();
  });
  const offerFormat = () => {
    format.hidden = [undefined, input.value.trim()].includes(formattedJson(input.value));
  };
  input.addEventListener("input", offerFormat);
  offerFormat();
  const read = async () => {
    if (oneLine.checked && input.value === formatted) return bytesOfText(stored);
    if (oneLine.checked && isJsonDocument(input.value))
      return bytesOfText(jsonOnOneLine(input.value, stored));
    return bytesOfText(isCrLf ? input.value.replaceAll("\n", "\r\n") : input.value);
  };
  const choice = element("label", { class: "choice" }, oneLine, "Save JSON on one line, as it is stored now");
  /** @type {HTMLElement[]} */
  const nodes = [
    element("label", {}, "Value", input),
    element("div", { class: "row" }, oneLine.checked ? choice : "", format),
  ];
  if (isCrLf) nodes.push(element("p", {}, "This text is saved with CRLF line endings."));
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
