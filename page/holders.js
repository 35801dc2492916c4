import { ask } from "./api.js";
import { field, shown } from "./bytes.js";
import { element } from "./elements.js";
import { dataNode, drawTable } from "./live-table.js";
import { authorNode, timeNode } from "./stamps.js";
import { span } from "./words.js";

/* The locks, with their holders and waiters. */

/** @typedef {import("./api.js").Rights} Rights */

/** The server looks through 50,000 keys for each. */
const SEARCHES_MAX = 20;
/** A user who may not read all keys needs a request for each lock. */
const READABLE_LOCKS_MAX = 100;

const FRAME = {
  name: "locks",
  header: () => [element("h2", {}, "Locks")],
  titles: ["Lock", "Position", "Value", "User", "In the queue since", "Fencing token", "Expires in"],
};

/** @param {Rights} rights @param {AbortSignal} signal */
export async function drawLocks(rights, signal) {
  const seesAll = rights.mayReadAll("");
  const { locks, isWhole } = await (seesAll ? allLocks(signal) : readableLocks(rights, signal));
  signal.throwIfAborted();
  const rows = locks.flatMap((lock) =>
    lock.queue.map((/** @type {any} */ place, /** @type {number} */ at) => ({
      id: `${field(lock, "name")}/${place.ticket}`,
      cells: [
        at === 0 ? dataNode(shown(field(lock, "name"))) : "",
        positionIn(lock, at),
        "value" in place || "valueHex" in place
          ? dataNode(shown(field(place, "value")))
          : "(too long to show)",
        place.author === null ? element("i", { class: "faint" }, "unknown") : authorNode(place),
        timeNode(place),
        String(place.ticket),
        span(place.leftMs),
      ],
    })),
  );
  let note = rows.length === 0 ? "No lock is held." : "";
  if (!seesAll)
    note = `Only the locks that you may read are listed.${rows.length === 0 ? " None of them is held." : ""}`;
  if (!isWhole) note = "There may be more locks, because not all keys were searched.";
  drawTable(FRAME, rows, [note]);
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
