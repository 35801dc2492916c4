import { element, show, table } from "./elements.js";

/* The table of the views of leases and locks. It changes every second, so only the cells that differ are replaced. */

/**
 * @typedef {object} Frame  what stays while the rows change
 * @property {string} name  identifies the view
 * @property {() => readonly Node[]} header
 * @property {readonly string[]} titles
 */

/** @typedef {{ id: string, cells: readonly (Node | string)[] }} Row */

class LiveTable {
  /** @type {Map<string, HTMLTableRowElement>} */
  rows = new Map();
  summary = element("p", {});
  footer = element("p", { class: "faint" });

  /** @param {Frame} frame */
  constructor({ name, titles }) {
    this.name = name;
    this.titles = titles;
    this.table = table(titles, []);
    this.body = /** @type {HTMLTableSectionElement} */ (this.table.tBodies[0]);
  }

  /** @param {readonly Row[]} rows  in an order that two updates agree on */
  update(rows) {
    const ids = new Set(rows.map(({ id }) => id));
    for (const [id, row] of this.rows) if (!ids.has(id)) row.remove();
    let position = this.body.firstElementChild;
    const earlier = this.rows;
    this.rows = new Map();
    for (const { id, cells } of rows) {
      // A narrow screen shows each title beside its cell.
      const made = cells.map((cell, at) => element("td", { "data-title": this.titles[at] ?? "" }, cell));
      const row = earlier.get(id) ?? element("tr", {});
      replaceChanged(row, made);
      this.rows.set(id, row);
      if (row === position) position = row.nextElementSibling;
      else this.body.insertBefore(row, position);
    }
    this.table.hidden = rows.length === 0;
  }
}

/** Gives an element these children. Equal children stay, and so keep their selection and focus. @param {Element} parent @param {readonly (Node | string)[]} children */
function replaceChanged(parent, children) {
  const nodes = children.map((child) => (typeof child === "string" ? new Text(child) : child));
  const present = [...parent.childNodes];
  if (present.length !== nodes.length) return parent.replaceChildren(...nodes);
  for (const [at, node] of nodes.entries())
    if (!node.isEqualNode(present[at] ?? null)) present[at]?.replaceWith(node);
}

/** @type {LiveTable | undefined} */
let current;

/**
 * @param {Frame} frame
 * @param {readonly Row[]} rows
 * @param {readonly (Node | string)[]} footer
 * @param {string} summary  a line above the table
 */
export function drawTable(frame, rows, footer, summary = "") {
  show("holders", frame.name, () => {
    current = new LiveTable(frame);
    return [...frame.header(), current.summary, current.table, current.footer];
  });
  // While the pointer is down, `show` leaves the previous view in place.
  if (current?.name !== frame.name) return;
  current.update(rows);
  current.summary.hidden = summary === "";
  replaceChanged(current.summary, [summary]);
  replaceChanged(current.footer, footer);
}

/** A name or a value that a user has chosen. @param {string} text */
export function dataNode(text) {
  return text === "" ? text : element("bdi", { class: "data" }, text);
}
