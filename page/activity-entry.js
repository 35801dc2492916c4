import { linkTo } from "./address.js";
import { ask, sentenceOf } from "./api.js";
import { field, shown } from "./bytes.js";
import { isDocumentPrefix, rollbackDialog } from "./document-dialog.js";
import { button, element } from "./elements.js";
import { levelOf } from "./key-list.js";
import { authorNode, timeNode, verbOf } from "./stamps.js";
import { typedDifferences, typesAround } from "./types.js";
import { UndoDialog } from "./undo-dialog.js";
import { counted } from "./words.js";

const KEYS_IN_SUMMARY = 3;
const DIFFERENCES_SHOWN = 20;

/** One revision in the activity view. Its values are fetched only when the user opens it. */
export class ActivityEntry {
  diffs = element("div", {});
  failure = element("p", { class: "failure", role: "alert" });
  more = button("More keys", () => void this.showDifferences(), { hidden: "" });
  /** The changes with their values. @type {any[] | undefined} */
  changes = undefined;
  isLoading = false;

  /**
   * @param {import("./stamps.js").Stamp & { revision: number, changes: any[] }} entry
   * @param {string} prefix
   * @param {import("./api.js").Rights} rights
   * @param {() => void} onUndone
   */
  constructor(entry, prefix, rights, onUndone) {
    this.entry = entry;
    this.prefix = prefix;
    const { revision, changes, isExpiry } = entry;
    const actions = element("div", { class: "row" }, this.more);
    // An undo never restores a value that had a lease.
    if (!isExpiry && changes.every((change) => rights.mayWrite(field(change, "key"))))
      actions.append(
        button(`Undo revision ${revision}…`, () => void new UndoDialog(revision, prefix, onUndone).open()),
      );
    if (isDocumentPrefix(prefix) && rights.mayWriteSome(prefix))
      actions.append(
        button("Roll back to here…", () => void rollbackDialog(prefix, revision, rights, onUndone).open()),
      );
    const details = element("details", {}, this.summary(), this.diffs, this.failure, actions);
    details.addEventListener("toggle", () => {
      if (details.open && this.diffs.childElementCount === 0) void this.showDifferences();
    });
    this.node = element("li", {}, details);
  }

  summary() {
    const { entry } = this;
    const keys = entry.changes
      .slice(0, KEYS_IN_SUMMARY)
      .map((change) => this.title(change, element("span", { class: "data" }, shown(field(change, "key")))));
    const others = entry.changes.length - keys.length;
    if (others > 0) keys.push(element("span", { class: "faint" }, `and ${counted(others, "more key")}`));
    return element(
      "summary",
      {},
      element(
        "span",
        { class: "stamp" },
        element("b", {}, `Revision ${entry.revision}`),
        " ",
        timeNode(entry),
        " ",
        authorNode(entry),
      ),
      element("span", { class: "changed-keys" }, ...keys),
    );
  }

  /** @param {any} change @param {Node} name */
  title(change, name) {
    return element("span", {}, element("span", { class: "faint" }, verbOf(change, this.entry)), " ", name);
  }

  /** Adds the differences of the next keys. */
  async showDifferences() {
    if (this.isLoading) return;
    this.isLoading = true;
    this.failure.textContent = "";
    try {
      this.changes ??= await this.fetchChanges();
      const start = this.diffs.childElementCount;
      const changes = this.changes.slice(start, start + DIFFERENCES_SHOWN);
      this.diffs.append(...(await Promise.all(changes.map((change) => this.difference(change)))));
      this.more.hidden = this.diffs.childElementCount === this.changes.length;
    } catch (error) {
      this.failure.textContent = sentenceOf(error);
    }
    this.isLoading = false;
  }

  /** @param {any} change */
  async difference(change) {
    const key = field(change, "key");
    const link = element("a", { class: "data", href: linkTo(levelOf(key), key) }, shown(key));
    const [before, [oldType, type]] = await Promise.all([
      this.valueBefore(change),
      typesAround(key, this.entry.revision),
    ]);
    const values = { put: field(change, "value"), retype: before, delete: undefined };
    const value = values[/** @type {keyof typeof values} */ (change.kind)];
    const diff = typedDifferences({ value: before, type: oldType }, { value, type });
    return element("div", { class: "diff" }, this.title(change, link), diff);
  }

  /** @returns {Promise<any[]>} */
  async fetchChanges() {
    const { revision } = this.entry;
    const { entries } = await ask("log", {
      prefix: this.prefix,
      revision,
      after: revision - 1,
      values: true,
      withoutMarks: true,
    });
    if (entries.length === 0) throw new Error(`revision ${revision} has been compacted`);
    return entries[0].changes;
  }

  /** Returns undefined for a new key. @param {any} change */
  async valueBefore(change) {
    if (change.keyVersion === 1) return undefined;
    // A previous value is missing if it did not fit in the response.
    const query = { key: field(change, "key"), metadata: true, revision: this.entry.revision - 1 };
    return field(change.previous ?? (await ask("keys/", query)), "value");
  }
}
