import { ask, sentenceOf, unless } from "./api.js";
import { field, shown } from "./bytes.js";
import { button, byId, element, forget, show } from "./elements.js";
import { editor } from "./key-editor.js";
import { differences, formsOf, inForm } from "./values.js";
import { count, size, span } from "./words.js";

const CHANGES_SHOWN = 20;

/** The chosen key: its value, its facts and its history; or the form that changes it. */
export class KeyView {
  isEditing = false;
  /** @type {import("./values.js").Form | undefined} */
  form = undefined;
  changesWanted = CHANGES_SHOWN;
  /** The revisions whose differences are open; undefined: the latest. @type {Set<number> | undefined} */
  opened = undefined;

  /**
   * @param {string | undefined} key
   * @param {import("./api.js").Rights} rights
   * @param {(written?: string) => void} redraw
   */
  constructor(key, rights, redraw) {
    this.key = key;
    this.rights = rights;
    this.redraw = redraw;
  }

  /** @param {AbortSignal} signal */
  async draw(signal) {
    const { key } = this;
    if (this.isEditing) return;
    if (key === undefined)
      return show("key", null, () => [
        element("p", { class: "faint" }, "Choose a key to see its value and its history."),
      ]);
    const entry = await ask("keys/", { key, metadata: true }, { signal }).catch(unless("NOT_FOUND"));
    // One more, to compare the last one with.
    const history = await historyOf(key, this.changesWanted + 1, signal);
    signal.throwIfAborted();
    if (this.isEditing) return;
    const facts = [key, entry?.modRevision, history.changes.map(({ modRevision }) => modRevision), this.form];
    show("key", facts, () => [
      ...this.value(key, entry),
      element("h3", {}, "History"),
      ...this.changes(history),
    ]);
    const left = document.getElementById("left");
    if (left !== null)
      left.textContent = entry?.lease === undefined ? "never" : `in ${span(entry.lease.leftMs)}`;
  }

  /** @param {import("./key-editor.js").Edited} edited */
  edit(edited) {
    this.isEditing = true;
    forget("key");
    const form = editor(edited, (written) => {
      this.isEditing = false;
      this.redraw(written);
    });
    byId("key").replaceChildren(form);
    /** @type {HTMLElement} */ (form.querySelector("input, textarea")).focus();
  }

  /** @param {string} key @param {any} entry */
  value(key, entry) {
    const head = element("div", { class: "row" }, element("h2", { class: "data" }, shown(key)));
    if (entry === undefined) return [head, element("p", { class: "faint" }, "There is no such key now.")];
    const { modRevision, createRevision, keyVersion, lease } = entry;
    const value = field(entry, "value");
    const failure = element("p", { class: "failure", role: "alert" });
    if (this.rights.mayWrite(key))
      head.append(
        button("Edit", () => this.edit({ key, value, modRevision, expires: lease !== undefined })),
        button("Delete", () => void this.remove(key, modRevision, failure), { class: "danger" }),
      );
    const fact = (/** @type {string} */ name, /** @type {string} */ text, attributes = {}) =>
      element("div", {}, element("dt", {}, name), element("dd", attributes, text));
    const facts = [
      fact("Size", size(entry.size)),
      fact("Revision", String(modRevision)),
      fact("Created at", String(createRevision)),
      fact("Version", count(keyVersion)),
      fact("Expires", "", { id: "left" }),
    ];
    if (lease?.id !== undefined) facts.push(fact("Lease", lease.id));
    const forms = formsOf(value);
    const chosen = forms.find((form) => form === this.form) ?? forms[0] ?? "Hex";
    const choose = (/** @type {typeof chosen} */ form) => () => {
      this.form = form;
      this.redraw();
    };
    const choices = forms.map((form) =>
      button(form, choose(form), { "aria-pressed": String(form === chosen) }),
    );
    const shownValue = element("pre", { id: "value", tabindex: "0" }, inForm(value, chosen));
    return [
      head,
      element("dl", { class: "facts" }, ...facts),
      failure,
      element("div", { class: "row" }, ...choices),
      shownValue,
    ];
  }

  /** @param {string} key @param {number} revision @param {HTMLElement} failure */
  async remove(key, revision, failure) {
    if (!confirm(`Delete ${shown(key)}?`)) return;
    try {
      const request = { method: "DELETE", headers: { "if-match": `"${revision}"` } };
      if (!(await ask("keys/", { key }, request).catch(unless("CONFLICT"))))
        alert("Not deleted: another client has changed the key since you opened it.");
      this.redraw();
    } catch (error) {
      failure.replaceChildren(sentenceOf(error));
    }
  }

  /** @param {{ changes: any[], cutOff: boolean }} history */
  changes({ changes, cutOff }) {
    const valueIn = (/** @type {any} */ change) =>
      change?.kind === "put" ? field(change, "value") : undefined;
    const list = changes.slice(0, this.changesWanted).map((change, at) => {
      const { modRevision, kind, keyVersion } = change;
      const what = kind === "delete" ? "deleted" : keyVersion === 1 ? "created" : "changed";
      const made = element(
        "details",
        {},
        element("summary", {}, `Revision ${modRevision} `, element("span", { class: "faint" }, what)),
      );
      made.addEventListener("toggle", () => {
        if (made.open && made.children.length === 1)
          made.append(differences(valueIn(changes[at + 1]), valueIn(change)));
      });
      made.firstChild?.addEventListener("click", () => {
        this.opened ??= new Set([changes[0].modRevision]);
        if (!this.opened.delete(modRevision)) this.opened.add(modRevision);
      });
      made.open = this.opened?.has(modRevision) ?? (at === 0 && what === "changed");
      return made;
    });
    const more = () => {
      this.changesWanted += CHANGES_SHOWN;
      this.redraw();
    };
    if (changes.length > this.changesWanted) return [...list, button("Older changes", more)];
    return cutOff ? [...list, element("small", {}, "Any older changes have been compacted.")] : list;
  }
}

/** @param {string} key @param {number} wanted @param {AbortSignal} signal */
async function historyOf(key, wanted, signal) {
  /** @type {any[]} */
  const changes = [];
  for (let revision; ; ) {
    const page = await ask(
      "history/",
      { key, limit: Math.min(1_000, wanted - changes.length), revision },
      { signal },
    );
    changes.push(...page.changes);
    if (page.next === undefined || changes.length >= wanted) return { changes, cutOff: Boolean(page.cutOff) };
    revision = page.next;
  }
}
