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
  /** Whether the key's directory has types. */
  isWanted = false;
  /** @type {string | undefined} */
  text = undefined;

  /** @param {ValueType | undefined} stored */
  constructor(stored) {
    this.stored = stored;
    /** The value keeps this type for as long as its text allows it. */
    this.preferred = stored;
    this.select.addEventListener("input", (event) => {
      event.stopPropagation();
      this.preferred = this.type;
      this.draw();
    });
  }

  /** @returns {ValueType | undefined} */
  get type() {
    return this.node.hidden ? undefined : /** @type {ValueType} */ (this.select.value);
  }

  /** @param {string} value */
  update(value) {
    this.text = textOf(value);
    this.draw();
  }

  draw() {
    const { text, stored } = this;
    this.node.hidden = !this.isWanted || text === undefined;
    const types = typesOf(text ?? "");
    const type = types.find((one) => one === this.preferred) ?? types[0] ?? "string";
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

/** The types that a text can have, the most likely first. @param {string} text @returns {ValueType[]} */
function typesOf(text) {
  if (text === "") return ["string", "null"];
  if (text === "null") return ["null", "string"];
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
