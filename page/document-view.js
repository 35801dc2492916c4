import { Activity } from "./activity.js";
import { linkTo } from "./address.js";
import { ask, Refusal, sentenceOf } from "./api.js";
import { bytesOfText, field, shown } from "./bytes.js";
import { DocumentEditor, fetchYaml } from "./document-editor.js";
import { button, byId, clear, element, forget, show, table } from "./elements.js";
import { levelLinks, levelOf } from "./key-list.js";
import { typeName } from "./types.js";
import { withMarks } from "./values.js";
import { counted } from "./words.js";

/** @typedef {{ key: string, value: string, type: import("./types.js").ValueType, expires?: boolean }} Setting */
/** @typedef {{ settings: Setting[], etag?: string, problem?: Refusal }} Content */

const CHARACTERS_SHOWN = 500;
/** These refusals describe the keys, and not the server. */
const PROBLEMS = ["CONFLICT", "TOO_LARGE", "INVALID"];

/** All settings under a prefix, with their history; or the form that changes them. */
export class DocumentView {
  isEditing = false;
  isStopped = false;
  /** @type {Content} */
  content = { settings: [] };
  /** @type {Activity | undefined} */
  history = undefined;

  /** @param {string} prefix @param {import("./api.js").Rights} rights @param {() => void} redraw */
  constructor(prefix, rights, redraw) {
    this.prefix = prefix;
    this.rights = rights;
    this.redraw = redraw;
    clear("settings");
    byId("document-levels").replaceChildren(...levelLinks(prefix));
  }

  stop() {
    this.isStopped = true;
    this.history?.stop();
    byId("document-log").replaceChildren();
    clear("settings");
  }

  /** @param {AbortSignal} signal */
  async draw(signal) {
    const { prefix, rights } = this;
    if (!rights.mayReadSome(prefix))
      return show("settings", "denied", () => [
        element("p", { class: "faint" }, "There are no keys here that you may read."),
      ]);
    this.history ??= new Activity({ prefix, since: "", user: "" }, rights, byId("document-log"));
    if (!this.isEditing) this.content = await this.fetchContent(signal);
    signal.throwIfAborted();
    const { etag, problem } = this.content;
    const data = [etag, problem?.message, rights.mayWriteSome(prefix), rights.mayReadAll(prefix)];
    if (!this.isEditing) show("settings", data, () => this.nodes());
    await this.history.refresh(signal);
  }

  /** @param {AbortSignal} signal @returns {Promise<Content>} */
  async fetchContent(signal) {
    const { prefix, content } = this;
    const headers = content.etag === undefined ? {} : { "if-none-match": content.etag };
    try {
      return (
        (await ask("documents/", { prefix, metadata: true, readableOnly: true }, { headers, signal })) ??
        content
      );
    } catch (error) {
      if (error instanceof Refusal && error.code === "NOT_FOUND") return { settings: [] };
      if (error instanceof Refusal && PROBLEMS.includes(error.code)) return { settings: [], problem: error };
      throw error;
    }
  }

  nodes() {
    const { prefix, rights } = this;
    const { settings, problem } = this.content;
    const failure = element("p", { class: "failure", role: "alert" });
    const head = element("div", { class: "row" }, element("h2", { class: "data" }, shown(prefix)));
    if (problem !== undefined) {
      const key = field(problem.fields, "key");
      failure.append(`These keys cannot be shown as a document. ${sentenceOf(problem)} `);
      if (key !== "") failure.append(element("a", { href: linkTo(levelOf(key), key) }, "Open this key"));
      return [head, failure];
    }
    const showFailure = (/** @type {unknown} */ error) => failure.replaceChildren(sentenceOf(error));
    if (rights.mayWriteSome(prefix)) head.append(button("Edit", () => void this.edit().catch(showFailure)));
    const restriction = rights.mayReadAll(prefix) ? "" : " Only those that you may read are shown.";
    const summary = element("p", { class: "faint" }, `${counted(settings.length, "setting")}.${restriction}`);
    const rows = settings.map((setting) => cellsOf(setting, prefix));
    return [head, failure, summary, rows.length === 0 ? "" : table(["Setting", "Value", "Type"], rows)];
  }

  async edit() {
    const { prefix } = this;
    const version = await fetchYaml(prefix);
    // The user may have left the view while the text was loading.
    if (this.isEditing || this.isStopped) return;
    this.isEditing = true;
    forget("settings");
    const editor = new DocumentEditor(prefix, version, this.rights, () => {
      if (!editor.form.isConnected) return;
      this.isEditing = false;
      clear("settings");
      byId("settings").focus();
      this.history?.reload();
      this.redraw();
    });
    byId("settings").replaceChildren(editor.form);
    editor.focus();
  }
}

/** @param {Setting} setting @param {string} prefix */
function cellsOf({ key: name, value, type, expires }, prefix) {
  const key = bytesOfText(name);
  const link = element(
    "a",
    { class: "data", href: linkTo(levelOf(key), key) },
    shown(key.slice(prefix.length) || key),
  );
  return [link, valueNode(value, type), `${typeName(type)}${expires ? ", expires" : ""}`];
}

/** @param {string} value @param {Setting["type"]} type */
function valueNode(value, type) {
  if (value === "") return element("i", { class: "faint" }, type === "null" ? "null" : "empty");
  const part = value.slice(0, CHARACTERS_SHOWN);
  const node = element("bdi", { class: `data ${type}` }, ...withMarks(part.replace(/\n$/, "")));
  if (part !== value) node.append(element("i", { class: "faint" }, " … (shortened)"));
  else if (value.endsWith("\n")) node.append(element("mark", { title: "Line break", "data-code": "LF" }));
  return node;
}
