import { linkTo } from "./address.js";
import { ask, atCurrentRevision } from "./api.js";
import { field, shown } from "./bytes.js";
import { button, byId, clear, element, show } from "./elements.js";
import { size } from "./words.js";

const PAGE_KEYS = 200;

/** The level that a key is in. @param {string} key */
export function levelOf(key) {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

/** Returns links to the levels of a prefix. @param {string} prefix */
export function levelLinks(prefix) {
  let path = "";
  const links = (levelOf(prefix).match(/[^/]*\//g) ?? []).map((name) => {
    path += name;
    return element("a", { href: linkTo(path), class: "data" }, shown(name));
  });
  return [element("a", { href: linkTo("") }, "All keys"), ...links];
}

/** Omits the fields that change without changing a row. @param {any} entry */
function visibleFields({ createRevision, modRevision, keyVersion, lease, ...visible }) {
  return { ...visible, lease: lease !== undefined };
}

/** One level of keys, a page at a time. */
export class KeyList {
  /** Where each page after the first begins, up to the one that is shown. @type {string[]} */
  cursors = [];
  /** The number of the page that is on the screen. @type {number | undefined} */
  shownPage = undefined;
  /** Whether the prefix is a level, and has also been the name of a key. */
  hasOwnHistory = false;

  /** @param {string} prefix @param {import("./api.js").Rights} rights @param {() => void} redraw */
  constructor(prefix, rights, redraw) {
    this.prefix = prefix;
    this.rights = rights;
    this.redraw = redraw;
    for (const id of ["entries", "pages"]) clear(id);
  }

  /** @param {string | undefined} chosen @param {AbortSignal} signal @returns {Promise<number | undefined>} the revision that is shown */
  async draw(chosen, signal) {
    const { prefix, cursors } = this;
    const [page] = await Promise.all([this.fetchPage(signal), this.checkOwnHistory(signal)]);
    signal.throwIfAborted();
    if (page.entries.length === 0 && page.cursor === undefined && cursors.length > 0) {
      // The keys of this page have been deleted, but earlier pages may still have keys.
      this.cursors = cursors.slice(0, -1);
      return this.draw(chosen, signal);
    }
    const isPartial = page.revision === undefined;
    const rows = page.entries.map(visibleFields);
    let note = rows.length === 0 && "No keys have this prefix.";
    if (isPartial) note = "Only the keys that you may read are listed.";
    if (isPartial && rows.length === 0) {
      const others = new Set(this.rights.readablePrefixes.filter((level) => level !== prefix));
      rows.push(...[...others].map((level) => ({ level, isOwn: true })));
      note = `There are no keys here that you may read.${others.size > 0 ? " You can access these prefixes:" : ""}`;
    }
    show("entries", [rows, prefix, chosen, note], () => [
      ...(note ? [element("li", { class: "faint" }, note)] : []),
      ...rows.map((/** @type {any} */ row) => this.row(row, chosen)),
    ]);
    if (this.shownPage !== cursors.length) {
      byId("entries").scrollTo(0, 0);
      if (this.shownPage !== undefined) byId("levels").scrollIntoView({ block: "nearest" });
      this.shownPage = cursors.length;
    }
    const next = atCurrentRevision(page.cursor);
    show("pages", [prefix, cursors, next], () => this.pages(next));
    return page.revision;
  }

  /** @param {AbortSignal} signal */
  async checkOwnHistory(signal) {
    const { prefix: key } = this;
    if (this.hasOwnHistory || !key.endsWith("/") || !this.rights.mayRead(key)) return;
    const { changes } = await ask("history/", { key, limit: 1, values: false }, { signal });
    this.hasOwnHistory = changes.length > 0;
  }

  /** Falls back to a search, which skips the ranges that the user may not read. @param {AbortSignal} signal */
  async fetchPage(signal) {
    const query = {
      prefix: this.prefix,
      separator: "/",
      withoutMarks: true,
      limit: PAGE_KEYS,
      cursor: this.cursors.at(-1),
    };
    if (this.rights.mayReadAll(this.prefix)) return ask("keys", query, { signal });
    const entries = [];
    let { cursor } = query;
    do {
      /** @type {any} */
      const page = await ask("search", { ...query, cursor, limit: PAGE_KEYS - entries.length }, { signal });
      entries.push(...page.entries);
      cursor = page.cursor;
    } while (cursor !== undefined && entries.length < PAGE_KEYS);
    return { entries, cursor };
  }

  /** @param {any} entry @param {string | undefined} chosen */
  row(entry, chosen) {
    const isLevel = "level" in entry || "levelHex" in entry;
    const key = entry.isOwn ? entry.level : field(entry, isLevel ? "level" : "key");
    const name = shown((entry.isOwn ? key : key.slice(levelOf(this.prefix).length)) || key);
    const link = element(
      "a",
      { href: isLevel ? linkTo(key) : linkTo(this.prefix, key) },
      element("span", { class: isLevel ? "data level" : "data" }, name),
    );
    if ("size" in entry)
      link.append(element("small", {}, `${entry.lease ? "expires · " : ""}${size(entry.size)}`));
    if (!isLevel && key === chosen) link.setAttribute("aria-current", "true");
    return element("li", {}, link);
  }

  /** @param {string | undefined} next */
  pages(next) {
    const { cursors } = this;
    const turn = (/** @type {string[]} */ to) => () => {
      this.cursors = to;
      this.redraw();
    };
    return [
      ...(cursors.length > 0 ? [button("Previous", turn(cursors.slice(0, -1)))] : []),
      ...(next === undefined ? [] : [button("Next", turn([...cursors, next]))]),
      ...(cursors.length > 0 || next !== undefined
        ? [element("small", {}, `Page ${cursors.length + 1}`)]
        : []),
    ];
  }
}
