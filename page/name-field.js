import { bytesOfText, escaped, hasEscape, hasInvisible, textOf, unescaped } from "./bytes.js";
import { element } from "./elements.js";

/**
 * An input for a key, or for a part of one. Typed text stays text, because `bin\x86` is an ordinary name. If the text
 * has such a sequence, a checkbox appears with which the user can make it a byte.
 */
export class NameField {
  readsEscapes = element("input", { type: "checkbox" });
  /** The checkbox with its label, for the caller to place. */
  choice = element(
    "label",
    { class: "choice", hidden: "" },
    this.readsEscapes,
    "Read \\x and two hex digits as a byte",
  );

  /** @param {HTMLElement} input @param {() => void} [onChange] */
  constructor(input, onChange) {
    this.input = /** @type {HTMLInputElement} */ (input);
    for (const control of [input, this.readsEscapes]) {
      control.addEventListener("input", () => {
        this.offerChoice();
        onChange?.();
      });
    }
  }

  get bytes() {
    const { value } = this.input;
    return this.readsEscapes.checked ? unescaped(value) : bytesOfText(value);
  }

  /** Leaves the input alone if it already means these bytes. @param {string} bytes */
  fill(bytes) {
    if (bytes !== this.bytes) this.rewrite(bytes);
  }

  /** Shows bytes as plain text if all of them are visible in that form, and otherwise with escapes. @param {string} bytes */
  rewrite(bytes) {
    const text = textOf(bytes);
    const isPlain = text !== undefined && !hasInvisible(text);
    this.input.value = isPlain ? text : escaped(bytes);
    this.readsEscapes.checked = !isPlain;
    this.offerChoice();
  }

  offerChoice() {
    this.choice.hidden = !hasEscape(this.input.value);
    if (this.choice.hidden) this.readsEscapes.checked = false;
  }
}
