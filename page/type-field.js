import { textOf } from "./bytes.js";
import { element } from "./elements.js";
import { typeName } from "./types.js";

/** @typedef {import("./types.js").ValueType} ValueType */

/** Shows the type that a save gives a value, and offers the others that its text allows. The server checks the choice. */
export class TypeField {
  select = element("select", { id: "type" });
  note = element("small", { class: "warning", role: "status" });
  node = element(
    "div",
    { class: "row", hidden: "" },
    element("label", { for: "type" }, "Type"),
    this.select,
    this.note,
  );
  /** Whether the key's directory has marks. Without them, the field appears only if the type would change. */
  hasMarks = false;
  /** @type {string | undefined} */
  text = undefined;
  /** @type {ValueType | undefined} */
  chosen = undefined;

  /** @param {ValueType | undefined} stored */
  constructor(stored) {
    this.stored = stored;
    this.select.addEventListener("input", (event) => {
      event.stopPropagation();
      this.chosen = /** @type {ValueType} */ (this.select.value);
      this.draw();
    });
  }

  /** The type that a save must state, unless the text alone gives it. @returns {ValueType | undefined} */
  get type() {
    const { options, selectedIndex, value } = this.select;
    const isImplied = options.length < 2 || (!this.hasMarks && selectedIndex === 0);
    return this.node.hidden || isImplied ? undefined : /** @type {ValueType} */ (value);
  }

  /** @param {string} value */
  update(value) {
    this.text = textOf(value);
    this.draw();
  }

  draw() {
    const { text, stored, hasMarks } = this;
    const types = typesOf(text ?? "");
    // A setting keeps its type for as long as its text allows it. Other data gets no mark unless the user asks for it.
    const preferred = this.chosen ?? (hasMarks ? stored : undefined);
    const type = types.find((one) => one === preferred) ?? types[0] ?? "string";
    this.node.hidden = text === undefined || !(hasMarks || (stored !== undefined && stored !== types[0]));
    this.select.replaceChildren(...types.map((value) => element("option", { value }, typeName(value))));
    this.select.value = type;
    const notes = [
      stored !== undefined &&
        stored !== type &&
        `The type changes from ${typeName(stored)} to ${typeName(type)}.`,
      /^(["']).*\1$/s.test(text ?? "") && "The quotes become part of the string.",
    ];
    this.note.textContent = notes.filter(Boolean).join(" ");
  }
}

/** The types that a text can have, first the one that it has without a mark. @param {string} text @returns {ValueType[]} */
function typesOf(text) {
  if (text === "" || text === "null") return ["string", "null"];
  if (/^(?:true|True|TRUE|false|False|FALSE)$/.test(text)) return ["boolean", "string"];
  try {
    const value = JSON.parse(text);
    if (Number.isFinite(value) && text === text.trim()) return ["number", "string"];
    if (/^[[{]/.test(text)) return ["json", "string"];
  } catch {
    // Any other text is a string.
  }
  return ["string"];
}
