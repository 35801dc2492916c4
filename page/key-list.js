import { ask, unless } from "./api.js";
import { encoded, field, shown } from "./bytes.js";
import { button, element, show } from "./elements.js";
import { size } from "./words.js";

const PAGE_KEYS = 200;

/** @param {string} prefix @param {string | undefined} key */
export function linkTo(prefix, key = undefined) {
  return `#keys?prefix=${encoded(prefix)}${key === undefined ? "" : `&key=${encoded(key)}`}`;
}

/** The level that a key is in. @param {string} key */
export function levelOf(key) {
  return key.slice(0, key.lastIndexOf("/") + 1);
}

/** One level of keys, a page at a time. */
export class KeyList {
  /** Where each page after the first begins, up to the one that is shown. @type {string[]} */
  cursors = [];

  /** @param {string} prefix @param {import("./api.js").Rights} rights @param {() => void} redraw */
  constructor(prefix, rights, redraw) {
    this.prefix = prefix;
    this.rights = rights;
    this.redraw = redraw;
  }

  /** @param {string | undefined} chosen @param {AbortSignal} signal @returns {Promise<number | undefined>} the revision that is shown */
  async draw(chosen, signal) {
    const { prefix, cursors } = this;
    const asked = { prefix, separator: "/", limit: PAGE_KEYS, cursor: cursors.at(-1) };
    const page = await ask("keys", asked, { signal }).catch(unless("DENIED"));
    signal.throwIfAborted();
    show("levels", prefix, () => this.levels());
    const entries = page?.entries ?? this.rights.readablePrefixes.map((level) => ({ level, isOwn: true }));
    const rows = entries.map((/** @type {any} */ entry) => ({ ...entry, lease: entry.lease !== undefined }));
    const note =
      page === undefined
        ? "You do not have permission to read all of these keys. You can access these prefixes:"
        : rows.length === 0 && "No keys have this prefix.";
    show("entries", [rows, prefix, chosen, note], () => [
      ...(note ? [element("li", { class: "faint" }, note)] : []),
      ...rows.map((/** @type {any} */ row) => this.row(row, chosen)),
    ]);
    // Without its revision, a cursor follows the changes.
    const next = page?.cursor?.replace(/^\d+/, "0");
    show("pages", [prefix, cursors, next], () => this.pages(next));
    return page?.revision;
  }

  levels() {
    let path = "";
    const links = (levelOf(this.prefix).match(/[^/]*\//g) ?? []).map((name) => {
      path += name;
      return element("a", { href: linkTo(path), class: "data" }, shown(name));
    });
    return [element("a", { href: linkTo("") }, "All keys"), ...links];
  }

  /** @param {any} entry @param {string | undefined} chosen */
  row(entry, chosen) {
    const isLevel = !("size" in entry);
    const key = entry.isOwn ? entry.level : field(entry, isLevel ? "level" : "key");
    const name = shown((entry.isOwn ? key : key.slice(levelOf(this.prefix).length)) || key);
    const link = element(
      "a",
      { href: isLevel ? linkTo(key) : linkTo(this.prefix, key) },
      element("span", { class: isLevel ? "data level" : "data" }, name),
    );
    if (!isLevel) link.append(element("small", {}, `${entry.lease ? "expires · " : ""}${size(entry.size)}`));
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
