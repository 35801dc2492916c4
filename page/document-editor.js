import { ask, sentenceOf, unless } from "./api.js";
import { bytesOfText, shown } from "./bytes.js";
import { DocumentDialog } from "./document-dialog.js";
import { button, element } from "./elements.js";
import { differences } from "./values.js";

/** A document without values has no ETag. @typedef {{ text: string, etag?: string, revision: number }} Version */

/** @param {string} prefix @returns {Promise<Version>} */
export async function fetchYaml(prefix) {
  const query = { prefix, format: "yaml", readableOnly: true };
  return (await ask("documents/", query).catch(unless("NOT_FOUND"))) ?? { text: "", revision: 0 };
}

/** A form that edits a document as YAML. It keeps the user's text until the write succeeds. */
export class DocumentEditor {
  input = element("textarea", { spellcheck: "false", wrap: "off" });
  failure = element("p", { class: "failure", role: "alert", tabindex: "-1" });
  conflict = element("div", { id: "conflict" });
  /** The version of another client that the user has been shown. @type {Version | undefined} */
  newer = undefined;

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
    const { prefix, base, newer } = this;
    const body = this.input.value;
    const { etag } = newer ?? base;
    const condition = etag === undefined ? { "if-none-match": "*" } : { "if-match": etag };
    /** @type {import("./document-dialog.js").DocumentChange} */
    const change = {
      title: `Save ${shown(prefix)}`,
      action: "Save",
      commandAdvice: "Put your text into the file document.yaml, and run this command",
      prefix,
      send: (query, headers) =>
        ask(
          "documents/",
          { prefix, format: "yaml", readableOnly: true, base: newer && base.revision, ...query },
          { method: "PUT", headers: { ...condition, ...headers }, body },
        ),
      onWritten: (isApplied) => isApplied && this.done(),
      onOutdated: () => void this.catchUp().catch((error) => this.report(sentenceOf(error))),
    };
    this.failure.textContent = "";
    return new DocumentDialog(change, this.rights).open();
  }

  /** Shows the changes of other clients. From then on, the server changes only the settings that the user has edited. */
  async catchUp() {
    const { base } = this;
    const current = await fetchYaml(this.prefix);
    this.newer = current;
    this.conflict.replaceChildren(
      element("h3", {}, "The changes since you opened the document"),
      differences(bytesOfText(base.text), bytesOfText(current.text)),
    );
    this.report(
      "Not saved: another client has changed the document. If you save again, only the settings that you have edited will change.",
    );
  }

  /** @param {string} text */
  report(text) {
    this.failure.textContent = text;
    this.failure.focus();
  }
}
