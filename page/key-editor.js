import { ask, Refusal, sentenceOf, unless } from "./api.js";
import { arrayOf, bytesOfHex, bytesOfText, shown, textOf, typed } from "./bytes.js";
import { button, element } from "./elements.js";
import { formsOf, inForm } from "./values.js";

/** @typedef {{ key: string, value: string, modRevision: number, expires: boolean }} Edited  revision 0: a new key */

/**
 * A form that writes a key only if it is as it was shown. What was typed stays in it until it is written.
 *
 * @param {Edited} edited
 * @param {(key: string | undefined) => void} done  gets the key that was written
 */
export function editor({ key, value, modRevision, expires }, done) {
  // A text field turns each line end into a newline.
  const isCrLf = value.includes("\r\n") && !/\r(?!\n)|(?<!\r)\n/.test(value);
  const isHex = !formsOf(value).includes("Text") || (value.includes("\r") && !isCrLf);
  const name = element("input", { required: "", spellcheck: "false", value: shown(key) });
  const text = element("textarea", { spellcheck: "false" });
  text.value = isHex ? inForm(value, "Hex") : (textOf(value) ?? "");
  const failure = element("p", { class: "failure", role: "alert" });
  const save = element("button", { class: "main" }, "Save");
  const cancel = button("Cancel", () => done(undefined));
  const lock = (/** @type {boolean} */ isSaving) => {
    save.disabled = cancel.disabled = name.readOnly = text.readOnly = isSaving;
  };
  const form = element(
    "form",
    {},
    modRevision === 0 ? element("label", {}, "Key", name) : element("h2", { class: "data" }, shown(key)),
    element("label", {}, isHex ? "Value, in hex" : "Value", text),
    failure,
    element("div", { class: "row" }, save, cancel),
  );
  let seen = { key, modRevision, expires };
  const write = async () => {
    const target = modRevision === 0 ? typed(name.value) : key;
    if (target !== seen.key) seen = { key: target, modRevision: 0, expires: false };
    const digits = text.value.replace(/\s/g, "");
    if (isHex && (digits.length % 2 !== 0 || /[^0-9a-f]/i.test(digits)))
      throw new Error("write two hex digits for each byte");
    const body = arrayOf(
      isHex ? bytesOfHex(digits) : bytesOfText(isCrLf ? text.value.replaceAll("\n", "\r\n") : text.value),
    );
    const headers =
      seen.modRevision === 0 ? { "if-none-match": "*" } : { "if-match": `"${seen.modRevision}"` };
    const query = { key: target, keepTtl: seen.expires };
    if (await ask("keys/", query, { method: "PUT", headers, body }).catch(unless("CONFLICT")))
      return done(target);
    const now = await ask("keys/", { key: target, metadata: true }).catch(unless("NOT_FOUND"));
    const what = conflictText(seen, now !== undefined);
    seen = { key: target, modRevision: now?.modRevision ?? 0, expires: now?.lease !== undefined };
    save.textContent = "Save anyway";
    throw new Refusal("CONFLICT", `not saved: ${what}`);
  };
  form.addEventListener("submit", async (event) => {
    event.preventDefault();
    lock(true);
    await write().catch((error) => failure.replaceChildren(sentenceOf(error)));
    lock(false);
  });
  return form;
}

/**
 * Explains why a save was rejected.
 * @param {{ modRevision: number, expires: boolean }} seen  the key as the editor last saw it
 * @param {boolean} exists  whether the key exists now
 */
function conflictText(seen, exists) {
  if (seen.modRevision === 0) return "the key exists";
  if (seen.expires && !exists)
    return "the key has expired or was deleted. If you save it anyway, it will never expire";
  return `another client has ${exists ? "changed" : "deleted"} the key since you opened it`;
}
