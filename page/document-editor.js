import { ask, sentenceOf, unless } from "./api.js";
import { bytesOfText, shown } from "./bytes.js";
import { DocumentDialog } from "./document-dialog.js";
import { button, element } from "./elements.js";
import { differences, diffLibrary } from "./values.js";

/** A document without values has no ETag. @typedef {{ text: string, etag?: string }} Version */

/** @param {string} prefix @returns {Promise<Version>} */
export async function fetchYaml(prefix) {
  const query = { prefix, format: "yaml", readableOnly: true };
  return (await ask("documents/", query).catch(unless("NOT_FOUND"))) ?? { text: "" };
}

/** A form that edits a document as YAML. It keeps the user's text until the write succeeds. */
export class DocumentEditor {
  input = element("textarea", { spellcheck: "false", wrap: "off" });
  failure = element("p", { class: "failure", role: "alert", tabindex: "-1" });
  conflict = element("div", { id: "conflict" });

  /**
   * @param {string} prefix
   * @param {Version} version
   * @param {import("./api.js").Rights} rights
   * @param {() => void} done
   */
  constructor(prefix, version, rights, done) {
    this.prefix = prefix;
    /** The version on which the user's text is based. */
    this.base = version;
    this.rights = rights;
    this.done = done;
    this.input.value = version.text;
    const actions = [button("Save…", () => void this.review(), { class: "main" }), button("Cancel", done)];
    this.form = element(
      "fieldset",
      {},
      element("h2", { class: "data" }, shown(prefix)),
      element("label", {}, "Settings, as YAML", this.input),
      element("small", {}, "Comments and the order of the names are not stored."),
      this.failure,
      this.conflict,
      element("div", { class: "row" }, ...actions),
    );
  }

  focus() {
    this.input.setSelectionRange(0, 0);
    this.input.focus();
  }

  review() {
    const { prefix, base } = this;
    const body = this.input.value;
    const condition = base.etag === undefined ? { "if-none-match": "*" } : { "if-match": base.etag };
    /** @type {import("./document-dialog.js").DocumentChange} */
    const change = {
      title: `Save ${shown(prefix)}`,
      action: "Save",
      prefix,
      send: (query, headers) =>
        ask(
          "documents/",
          { prefix, format: "yaml", readableOnly: true, ...query },
          { method: "PUT", headers: { ...condition, ...headers }, body },
        ),
      onWritten: (isApplied) => isApplied && this.done(),
      onOutdated: () => void this.catchUp().catch((error) => this.report(sentenceOf(error))),
    };
    this.failure.textContent = "";
    return new DocumentDialog(change, this.rights).open();
  }

  /** Shows the changes of other clients, and adds them to the user's text if they concern other lines. */
  async catchUp() {
    const { base, input } = this;
    const current = await fetchYaml(this.prefix);
    const { structuredPatch, applyPatch } = diffLibrary();
    const merged = applyPatch(
      input.value,
      structuredPatch("", "", base.text, current.text, "", "", { context: 1 }),
    );
    if (merged !== false) input.value = merged;
    this.base = current;
    this.conflict.replaceChildren(
      element("h3", {}, "The changes since you opened the document"),
      differences(bytesOfText(base.text), bytesOfText(current.text)),
    );
    const outcome =
      merged === false
        ? "Its changes are too close to yours to be merged. Add them to your text, or saving will reverse them."
        : "Its changes have been added to your text. Check them, and save again.";
    this.report(`Not saved: another client has changed the document. ${outcome}`);
  }

  /** @param {string} text */
  report(text) {
    this.failure.textContent = text;
    this.failure.focus();
  }
}
