import { leaseLink } from "./address.js";
import { ask, isUncertain, newIdempotencyKey, sentenceOf, unless } from "./api.js";
import { arrayOf, shown } from "./bytes.js";
import { button, byId, clear, element, forget, show } from "./elements.js";
import { KeyEditor, stateOf } from "./key-editor.js";
import { KeyHistory } from "./key-history.js";
import { authorNode, timeNode } from "./stamps.js";
import { fetchTyping, typeName } from "./types.js";
import { FINAL_LINE_BREAK, formsOf, inForm, whyNotText, withMarks } from "./values.js";
import { count, size, span } from "./words.js";

/** @typedef {import("./key-editor.js").KeyState} KeyState */
/** @typedef {import("./key-editor.js").OldVersion} OldVersion */

/** How long the browser has to start a download. */
const DOWNLOAD_MS = 60_000;
/** A browser takes seconds to draw the largest values in hex. */
const HEX_SHOWN_BYTES = 64 << 10;

/** The chosen key: its value, its facts and its history; or the form that changes it. */
export class KeyView {
  isEditing = false;
  /** @type {import("./values.js").Form | undefined} */
  form = undefined;
  /** @type {KeyState | undefined} */
  state = undefined;
  /** @type {KeyHistory | undefined} */
  history = undefined;
  /** The last deletion, if its outcome is unknown. Repeating it returns its first result. @type {{ modRevision: number, idempotencyKey: string } | undefined} */
  uncertain = undefined;

  /**
   * @param {string | undefined} key
   * @param {import("./api.js").Rights} rights
   * @param {(written?: string) => void} redraw
   */
  constructor(key, rights, redraw) {
    this.key = key;
    this.rights = rights;
    this.redraw = redraw;
    // The previous key's buttons must not stay usable while this key loads, or if it fails to load.
    clear("key");
  }

  /** @param {AbortSignal} signal */
  async draw(signal) {
    const { key } = this;
    if (this.isEditing) return;
    if (key === undefined)
      return show("key", null, () => [
        element("p", { class: "faint" }, "Choose a key to see its value and its history."),
      ]);
    if (!this.rights.mayRead(key))
      return show("key", "denied", () => [
        element("h2", { class: "data" }, shown(key)),
        element("p", { class: "faint" }, "You may not read this key."),
      ]);
    const { entry, state } = await this.fetchKey(key, signal);
    this.history ??= new KeyHistory(key, this.redraw);
    const { history } = this;
    await history.update(state, signal);
    // A restored lock key would block the lock's queue.
    const isLock = entry === undefined ? await history.isDeletedLock(signal) : state.isLock;
    signal.throwIfAborted();
    if (this.isEditing) return;
    const mayWrite = this.rights.mayWrite(key);
    const restore = (/** @type {OldVersion} */ version) => {
      // The user may have opened a form while the version was loading.
      if (!this.isEditing) this.edit(state, version);
    };
    show("key", [state.modRevision, history.changes, history.wanted, this.form, mayWrite], () => [
      ...this.value(state, entry),
      element("h3", {}, "History"),
      ...history.nodes(mayWrite && !isLock ? restore : undefined),
    ]);
    const left = document.getElementById("left");
    if (left !== null) left.textContent = expiryText(entry?.lease);
  }

  /** Fetches the key's metadata, and its value only if it has changed. @param {string} key @param {AbortSignal} signal */
  async fetchKey(key, signal) {
    const read = (/** @type {boolean} */ values) =>
      ask("keys/", { key, metadata: true, values }, { signal }).catch(unless("NOT_FOUND"));
    if (this.state !== undefined) {
      const entry = await read(false);
      if ((entry?.modRevision ?? 0) === this.state.modRevision) return { entry, state: this.state };
    }
    const entry = await read(true);
    // The type is read later, so a change in between makes a save fail, and is drawn next.
    const typing = await fetchTyping(key, undefined, signal);
    this.state = stateOf(key, entry, typing);
    return { entry, state: this.state };
  }

  /** @param {KeyState} state @param {OldVersion} [restored] */
  edit(state, restored) {
    this.isEditing = true;
    forget("key");
    const close = (/** @type {string | undefined} */ written) => {
      // The user may have left the form while it was saving.
      if (!editor.form.isConnected) return;
      this.isEditing = false;
      clear("key");
      byId("key").focus();
      this.redraw(written);
    };
    const editor = new KeyEditor(state, this.rights, close, restored);
    byId("key").replaceChildren(editor.form);
    editor.focus();
  }

  /** @param {KeyState} state @param {any} entry */
  value(state, entry) {
    const { key, value = "" } = state;
    const head = element("div", { class: "row" }, element("h2", { class: "data" }, shown(key)));
    if (entry === undefined) return [head, element("p", { class: "faint" }, "This key does not exist.")];
    const { modRevision, createRevision, keyVersion, lease } = entry;
    const failure = element("p", { class: "failure", role: "alert" });
    head.append(button("Download", () => download(key, value)));
    if (this.rights.mayWrite(key))
      head.append(
        button("Edit", () => this.edit(state)),
        button("Delete", () => void this.remove(state, failure), { class: "danger" }),
      );
    const fact = (/** @type {string} */ name, /** @type {Node | string} */ text, attributes = {}) =>
      element("div", {}, element("dt", {}, name), element("dd", attributes, text));
    const facts = [
      fact("Size", size(entry.size)),
      fact("Last changed", timeNode(entry)),
      fact("Author", authorNode(entry)),
      fact("Changed in revision", String(modRevision)),
      fact("Created in revision", String(createRevision)),
      fact("Version", count(keyVersion)),
      fact("Expires", expiryText(lease), { id: "left" }),
    ];
    const { type, hasMarks, holdsMarks } = state.typing;
    if (type !== undefined && hasMarks && !holdsMarks) facts.unshift(fact("Type", typeName(type)));
    if (lease?.id !== undefined)
      facts.push(fact("Lease", element("a", { href: leaseLink(lease.id) }, lease.id)));
    const forms = formsOf(value);
    const chosen = forms.find((form) => form === this.form) ?? forms[0] ?? "Hex";
    const choose = (/** @type {typeof chosen} */ form) => () => {
      this.form = form;
      this.redraw();
    };
    const choices = forms.map((form) =>
      button(form, choose(form), { "aria-pressed": String(form === chosen) }),
    );
    const part = chosen === "Hex" ? value.slice(0, HEX_SHOWN_BYTES) : value;
    const shownValue = element("pre", { id: "value", tabindex: "0" }, ...withMarks(inForm(part, chosen)));
    const notes = [
      forms.includes("Text") ? "" : `The value ${whyNotText(value)}.`,
      chosen !== "Hex" && value.endsWith("\n") ? FINAL_LINE_BREAK : "",
      part === value ? "" : `Only the first ${size(part.length)} are shown. Download it to see the rest.`,
    ];
    return [
      head,
      element("dl", { class: "facts" }, ...facts),
      failure,
      element("div", { class: "row" }, ...choices, element("small", {}, notes.join(" ").trim())),
      shownValue,
    ];
  }

  /** @param {KeyState} state @param {HTMLElement} failure */
  async remove({ key, modRevision, isLock, typing }, failure) {
    let warning = "";
    if (isLock)
      warning =
        " This key belongs to a lock. Another client could acquire the lock while its holder is still working.";
    if (typing.holdsMarks) warning = " This key records the types of other keys, which would then change.";
    if (!confirm(`Delete ${shown(key)}?${warning}`)) return;
    const idempotencyKey =
      this.uncertain?.modRevision === modRevision ? this.uncertain.idempotencyKey : newIdempotencyKey();
    try {
      const headers = { "if-match": `"${modRevision}"`, "idempotency-key": idempotencyKey };
      const request = { method: "DELETE", headers };
      if (!(await ask("keys/", { key }, request).catch(unless("CONFLICT"))))
        alert("Not deleted: another client has changed the key since you opened it.");
      this.redraw();
    } catch (error) {
      if (isUncertain(error)) this.uncertain = { modRevision, idempotencyKey };
      failure.replaceChildren(sentenceOf(error));
    }
  }
}

/** @param {{ leftMs: number } | undefined} lease */
function expiryText(lease) {
  return lease === undefined ? "never" : `in ${span(lease.leftMs)}`;
}

/** Saves a value as a file that is named after the last part of its key. @param {string} key @param {string} value */
function download(key, value) {
  const href = URL.createObjectURL(new Blob([arrayOf(value)], { type: "application/octet-stream" }));
  const name = shown(key.split("/").at(-1) || "value");
  element("a", { href, download: name }).click();
  setTimeout(() => URL.revokeObjectURL(href), DOWNLOAD_MS);
}
