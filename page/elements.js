/**
 * Makes an element. Texts become text, whatever they hold: nothing here reads HTML.
 *
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Record<string, string>} attributes
 * @param {...(Node | string)} children
 * @returns {HTMLElementTagNameMap[Tag]}
 */
export function element(tag, attributes, ...children) {
  const made = document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) made.setAttribute(name, value);
  made.append(...children);
  return made;
}

/** @param {string} id */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/** @type {Map<string, string>} */
const shown = new Map();
/** The node on which the pointer is held down. Replacing it would lose the click. @type {Node | null} */
let pressed = null;
/** The redraws that wait for the pointer's release. @type {Map<string, () => void>} */
const postponed = new Map();

addEventListener("pointerdown", ({ target }) => {
  pressed = target instanceof Node ? target : null;
});
for (const type of ["pointerup", "pointercancel", "contextmenu", "blur"]) {
  addEventListener(type, () => {
    pressed = null;
    // The click event follows pointerup, and must be delivered first.
    setTimeout(() => {
      for (const redraw of [...postponed.values()]) redraw();
    });
  });
}

/**
 * Redraws an element only if its data changed, so that selections and screen readers are not disturbed.
 *
 * @param {string} id
 * @param {unknown} data  all that it depends on
 * @param {() => readonly (Node | string)[]} make
 */
export function show(id, data, make) {
  const text = JSON.stringify(data);
  postponed.delete(id);
  if (shown.get(id) === text) return;
  const parent = byId(id);
  if (parent.contains(pressed)) {
    postponed.set(id, () => show(id, data, make));
    return;
  }
  shown.set(id, text);
  const focused = parent.querySelector(":focus");
  const positions = [...parent.querySelectorAll("[id]")].map((child) => ({
    childId: child.id,
    left: child.scrollLeft,
    top: child.scrollTop,
  }));
  parent.replaceChildren(...make());
  for (const { childId, left, top } of positions) document.getElementById(childId)?.scrollTo(left, top);
  if (focused !== null) restoreFocus(parent, focused);
}

/** Focuses the replacement of a removed control, or else its parent. @param {HTMLElement} parent @param {Element} removed */
function restoreFocus(parent, removed) {
  const identity = (/** @type {Element} */ control) =>
    control.id || control.getAttribute("href") || control.textContent;
  const replacement = [...parent.querySelectorAll(removed.tagName)].find(
    (control) => identity(control) === identity(removed),
  );
  parent.tabIndex = -1;
  /** @type {HTMLElement} */ (replacement ?? parent).focus({ preventScroll: true });
}

/**
 * How much of something is used, as a bar with words.
 *
 * @param {number} used
 * @param {number} limit
 * @param {string} label
 */
export function bar(used, limit, label) {
  const share = limit === 0 ? 0 : Math.min(1, used / limit);
  const level = share > 0.9 ? "full" : share > 0.75 ? "high" : "";
  const meter = element("span", {
    class: `bar ${level}`,
    role: "meter",
    "aria-label": label,
    "aria-valuemin": "0",
    "aria-valuemax": "100",
    "aria-valuenow": String(Math.round(share * 100)),
  });
  const fill = element("span", {});
  fill.style.inlineSize = `${(share * 100).toFixed(1)}%`;
  meter.append(fill);
  return meter;
}

/** @param {string} label @param {() => void} onClick @param {Record<string, string>} attributes */
export function button(label, onClick, attributes = {}) {
  const made = element("button", { type: "button", ...attributes }, label);
  made.addEventListener("click", onClick);
  return made;
}

/** Removes what `show` has drawn, because it belongs to a view that the user has left. @param {string} id */
export function clear(id) {
  forget(id);
  show(id, "cleared", () => []);
}

/** The next `show` of it draws. @param {string} id */
export function forget(id) {
  shown.delete(id);
  postponed.delete(id);
}

/** @param {readonly string[]} titles @param {readonly (readonly (Node | string)[])[]} rows */
export function table(titles, rows) {
  const head = element("tr", {}, ...titles.map((title) => element("th", { scope: "col" }, title)));
  const body = rows.map((cells) => element("tr", {}, ...cells.map((cell) => element("td", {}, cell))));
  return element("table", {}, element("thead", {}, head), element("tbody", {}, ...body));
}
