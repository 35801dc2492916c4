import { currentAddress } from "./address.js";
import { ask, sentenceOf, unless } from "./api.js";
import { field } from "./bytes.js";
import { button, element } from "./elements.js";
import { authorNode, timeNode, verbOf } from "./stamps.js";
import { typedDifferences, typesAround } from "./types.js";
import { withoutPredecessor } from "./values.js";

/** @typedef {{ kind: "put" | "delete", modRevision: number, keyVersion?: number } & import("./stamps.js").Stamp} Change */
/** @typedef {{ changes: Change[], next?: number, cutOff: boolean }} Page */
/** @typedef {import("./key-editor.js").KeyState} KeyState */
/** @typedef {((version: import("./key-editor.js").OldVersion) => void) | undefined} Restore */

const CHANGES_SHOWN = 20;

/** The changes of a key. A change's value is fetched only when the user opens it. */
export class KeyHistory {
  /** Newest first. @type {Change[]} */
  changes = [];
  /** The revision at which older changes continue. @type {number | undefined} */
  next = undefined;
  isCutOff = false;
  wanted = CHANGES_SHOWN;
  /** The revisions that the user has opened or closed. @type {Map<number, boolean>} */
  opened = new Map();
  /** The values that have been fetched. @type {WeakMap<Change, string>} */
  values = new WeakMap();

  /** @param {string} key @param {() => void} redraw */
  constructor(key, redraw) {
    this.key = key;
    this.redraw = redraw;
  }

  /** Fetches the changes that are not known yet. @param {KeyState} current @param {AbortSignal} signal */
  async update(current, signal) {
    if (current.modRevision !== this.changes[0]?.modRevision) {
      // Usually there is one new change, which is followed by the known changes.
      const page = await this.fetchPage(undefined, current.modRevision === 0 ? 1 : 2, signal);
      const knownAt = page.changes.findIndex(
        ({ modRevision }) => modRevision === this.changes[0]?.modRevision,
      );
      if (knownAt === -1) this.setChanges([], page);
      else this.changes = [...page.changes.slice(0, knownAt), ...this.changes];
    }
    // One more than is shown, to compare the last change with.
    const needed = this.wanted + 1;
    while (this.next !== undefined && this.changes.length < needed) {
      const limit = Math.min(CHANGES_SHOWN, needed - this.changes.length);
      const page = await this.fetchPage(this.next, limit, signal).catch(unless("COMPACTED"));
      this.setChanges(this.changes, page ?? { changes: [], cutOff: true });
    }
    const oldest = this.changes[needed - 1];
    if (oldest !== undefined && this.changes.length > needed) this.next = oldest.modRevision - 1;
    this.changes = this.changes.slice(0, needed);
    const change = this.changes.find(({ modRevision }) => modRevision === current.modRevision);
    if (change !== undefined && current.value !== undefined) this.values.set(change, current.value);
  }

  /** Whether the latest change deleted a lock key. @param {AbortSignal} signal */
  async isDeletedLock(signal) {
    const [latest] = this.changes;
    if (latest?.kind !== "delete") return false;
    const query = { key: this.key, metadata: true, values: false, revision: latest.modRevision - 1 };
    const entry = await ask("keys/", query, { signal }).catch(unless("COMPACTED"));
    return entry?.isLock === true;
  }

  /** @param {number | undefined} revision @param {number} limit @param {AbortSignal} signal @returns {Promise<Page>} */
  fetchPage(revision, limit, signal) {
    return ask("history/", { key: this.key, revision, limit, values: false }, { signal });
  }

  /** @param {Change[]} newer @param {Page} page */
  setChanges(newer, page) {
    this.changes = [...newer, ...page.changes];
    this.next = page.next;
    this.isCutOff = page.cutOff;
  }

  /** @param {Restore} restore  undefined if versions cannot be restored */
  nodes(restore) {
    const list = this.changes.slice(0, this.wanted).map((change, at) => this.item(change, at, restore));
    const showOlder = () => {
      this.wanted += CHANGES_SHOWN;
      this.redraw();
    };
    if (this.changes.length > this.wanted) return [...list, button("Older changes", showOlder)];
    return this.isCutOff ? [...list, element("small", {}, "Any older changes have been compacted.")] : list;
  }

  /** @param {Change} change @param {number} at @param {Restore} restore */
  item(change, at, restore) {
    const { modRevision: revision, kind } = change;
    const newer = this.changes[at - 1];
    const older = this.changes[at + 1];
    const what = verbOf(change, change);
    const parts = [
      element("span", {}, `Revision ${revision}`),
      element("span", { class: "faint" }, what),
      timeNode(change),
      authorNode(change),
    ];
    const summary = element(
      "summary",
      {},
      element("span", { class: "stamp" }, ...parts.flatMap((part) => [part, " "])),
    );
    const content = element("div", {});
    const details = element("details", {}, summary, content);
    const showFailure = (/** @type {unknown} */ error) =>
      content.replaceChildren(element("p", { class: "failure", role: "alert" }, sentenceOf(error)));
    const showDifferences = async () => {
      const value = await this.valueAfter(change, newer);
      const before = older && (await this.valueAfter(older, change).catch(unless("COMPACTED")));
      if (before === undefined && what !== "created")
        return content.replaceChildren(...withoutPredecessor(value));
      const [oldType, type] = await typesAround(this.key, revision);
      content.replaceChildren(typedDifferences({ value: before, type: oldType }, { value, type }));
    };
    if (restore !== undefined && kind === "put" && newer !== undefined) {
      const startRestore = async () => {
        const value = await this.fetchValue(change, newer);
        const lastRevision = newer.modRevision - 1;
        const typing = await ask("types/", { key: this.key, revision: lastRevision });
        if (currentAddress().key === this.key) restore({ revision, value, lastRevision, typing });
      };
      details.append(button(`Restore revision ${revision}`, () => void startRestore().catch(showFailure)));
    }
    details.addEventListener("toggle", () => details.open && showDifferences().catch(showFailure));
    summary.addEventListener("click", () => this.opened.set(revision, !details.open));
    details.open = this.opened.get(revision) ?? (at === 0 && what === "changed");
    return details;
  }

  /** @param {Change} change @param {Change | undefined} newer */
  async valueAfter(change, newer) {
    return change.kind === "put" ? this.fetchValue(change, newer) : undefined;
  }

  /** @param {Change} put @param {Change | undefined} newer  the change that replaced the value */
  async fetchValue(put, newer) {
    // The value's own revision may be compacted, while the last revision that had this value is not.
    const revision = newer === undefined ? put.modRevision : newer.modRevision - 1;
    const query = { key: this.key, metadata: true, revision };
    const value = this.values.get(put) ?? field(await ask("keys/", query), "value");
    this.values.set(put, value);
    return value;
  }
}
