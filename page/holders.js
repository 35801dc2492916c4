import { ask } from "./api.js";
import { field, shown } from "./bytes.js";
import { element, show } from "./elements.js";
import { count, span } from "./words.js";

/* Leases, and locks with their queues. */

/** @typedef {import("./api.js").Rights} Rights */

const LEASES_SHOWN = 500;
/** The server looks through 50,000 keys for each. */
const SEARCHES_MAX = 20;
/** A user who may not read all keys needs a request for each lock. */
const READABLE_LOCKS_MAX = 100;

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

/** @param {Rights} rights @param {AbortSignal} signal */
export async function drawLeases(rights, signal) {
  const page = rights.isAdministrator ? await ask("leases", {}, { signal }) : undefined;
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
  draw("Leases", ["Lease", "Time to live", "Expires in", "Keys"], rows, rows.length === 0 ? none : all);
}

/** @param {Rights} rights @param {AbortSignal} signal */
export async function drawLocks(rights, signal) {
  const seesAll = rights.mayReadAll("");
  const { locks, isWhole } = await (seesAll ? allLocks(signal) : readableLocks(rights, signal));
  signal.throwIfAborted();
  const rows = locks.flatMap((lock) =>
    lock.queue.map((/** @type {any} */ place, /** @type {number} */ at) => [
      at === 0 ? shown(field(lock, "name")) : "",
      positionIn(lock, at),
      "value" in place || "valueHex" in place ? shown(field(place, "value")) : "(too long to show)",
      String(place.ticket),
      span(place.leftMs),
    ]),
  );
  let note = rows.length === 0 ? "No lock is held." : "";
  if (!seesAll)
    note = `Only the locks that you may read are listed.${rows.length === 0 ? " None of them is held." : ""}`;
  if (!isWhole) note = "There may be more locks, because not all keys were searched.";
  draw("Locks", ["Lock", "Position", "Value", "Fencing token", "Expires in"], rows, note);
}

/** Describes the entry at an index of a lock's queue. @param {any} lock @param {number} at */
function positionIn({ queue, limit, more }, at) {
  const isCutOff = more && at === queue.length - 1;
  if (limit === undefined && at === 0) return "holder";
  if (queue[at].held) return `holder ${at + 1} of ${limit}${isCutOff ? " (more follow)" : ""}`;
  const holders = limit === undefined ? 1 : queue.findIndex((/** @type {any} */ place) => !place.held);
  return `waiter ${at - holders + 1}${isCutOff ? " (more are waiting)" : ""}`;
}

/** Finds the locks in the ranges that the user may read. @param {Rights} rights @param {AbortSignal} signal */
async function readableLocks(rights, signal) {
  /** @type {Set<string>} */
  const names = new Set();
  /** @type {string | undefined} */
  let cursor;
  for (let searches = 0; searches < SEARCHES_MAX; searches++) {
    const page = await ask("search", { contains: "/00", withLocks: true, cursor }, { signal });
    for (const entry of page.entries) {
      // This only finds candidates. The server reports which of them are locks.
      const name = /^(.*)\/00[0-9a-f]{14}$/s.exec(field(entry, "key"))?.[1];
      if (name && rights.mayReadAll(`${name}/00`)) names.add(name);
    }
    cursor = page.cursor;
    if (cursor === undefined) break;
  }
  const fetchLock = async (/** @type {string} */ name) => {
    const page = await ask("locks", { prefix: `${name}/00` }, { signal });
    return page.locks.filter((/** @type {any} */ lock) => field(lock, "name") === name);
  };
  const locks = await Promise.all([...names].slice(0, READABLE_LOCKS_MAX).map(fetchLock));
  return { locks: locks.flat(), isWhole: cursor === undefined && locks.length === names.size };
}

/** @param {AbortSignal} signal */
async function allLocks(signal) {
  /** @type {any[]} */
  const locks = [];
  for (let searches = 1, cursor; ; searches++) {
    /** @type {any} */
    const page = await ask("locks", { cursor }, { signal });
    locks.push(...page.locks);
    ({ cursor } = page);
    if (cursor === undefined || searches === SEARCHES_MAX) return { locks, isWhole: cursor === undefined };
  }
}
