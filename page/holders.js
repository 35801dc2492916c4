import { ask, unless } from "./api.js";
import { field, shown } from "./bytes.js";
import { element, show } from "./elements.js";
import { count, span } from "./words.js";

/* Leases, and locks with their queues. */

const LEASES_SHOWN = 500;
/** The server looks through 50,000 keys for each. */
const SEARCHES_MAX = 20;

/** @param {string} title @param {readonly string[]} heads @param {readonly (readonly string[])[]} rows @param {string} note */
function draw(title, heads, rows, note) {
  const cell = (/** @type {string} */ text, /** @type {number} */ at) =>
    element("td", at === 0 ? { class: "data" } : {}, text);
  show("holders", [title, rows, note], () => {
    const head = element("tr", {}, ...heads.map((text) => element("th", {}, text)));
    const table = element("table", {}, head, ...rows.map((row) => element("tr", {}, ...row.map(cell))));
    return [
      element("h2", {}, title),
      ...(rows.length > 0 ? [table] : []),
      element("p", { class: "faint" }, note),
    ];
  });
}

/** @param {AbortSignal} signal */
export async function drawLeases(signal) {
  const page = await ask("leases", {}, { signal }).catch(unless("DENIED"));
  signal.throwIfAborted();
  /** @type {any[]} */
  const leases = page?.leases ?? [];
  const rows = leases
    .slice(0, LEASES_SHOWN)
    .map(({ id, ttlMs, leftMs, keys }) => [id, span(ttlMs), span(leftMs), count(keys)]);
  const all =
    leases.length > LEASES_SHOWN || page?.cursor
      ? "Only the first leases are shown. Run kv_client lease list to see all of them."
      : "";
  const none =
    page === undefined
      ? "Only administrators may list leases. Each key shows when it expires."
      : "There are no leases.";
  draw("Leases", ["Lease", "Time to live", "Left", "Keys"], rows, rows.length === 0 ? none : all);
}

/** @param {import("./api.js").Rights} rights @param {AbortSignal} signal */
export async function drawLocks(rights, signal) {
  const all = await locksUnder("", signal);
  const found = all
    ? [all]
    : await Promise.all(rights.readablePrefixes.map((prefix) => locksUnder(prefix, signal)));
  signal.throwIfAborted();
  const rows = found
    .flatMap((some) => some?.locks ?? [])
    .flatMap((lock) =>
      lock.queue.map((/** @type {any} */ place, /** @type {number} */ at) => [
        at === 0 ? shown(field(lock, "name")) : "",
        at === 0
          ? "holder"
          : `waiter ${at}${lock.more && at === lock.queue.length - 1 ? " (more follow)" : ""}`,
        shown(field(place, "value")),
        String(place.ticket),
        span(place.leftMs),
      ]),
    );
  const isWhole = found.every((some) => some?.isWhole);
  const note = isWhole
    ? rows.length === 0
      ? "No lock is held."
      : ""
    : "There may be more: not all keys were searched.";
  draw("Locks", ["Lock", "Queue", "Value", "Ticket", "Left"], rows, note);
}

/** Undefined: the user may not read all keys there. @param {string} prefix @param {AbortSignal} signal */
async function locksUnder(prefix, signal) {
  /** @type {any[]} */
  const locks = [];
  for (let searches = 1, cursor; ; searches++) {
    /** @type {any} */
    const page = await ask("locks", { prefix, cursor }, { signal }).catch(unless("DENIED"));
    if (page === undefined) return undefined;
    locks.push(...page.locks);
    ({ cursor } = page);
    if (cursor === undefined || searches === SEARCHES_MAX) return { locks, isWhole: cursor === undefined };
  }
}
