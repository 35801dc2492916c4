import { ask } from "./api.js";
import { field, shown } from "./bytes.js";
import { element } from "./elements.js";
import { dataNode, drawTable } from "./live-table.js";
import { authorNode, timeNode } from "./stamps.js";
import { span } from "./words.js";

/* The locks, with their holders and waiters. */

/** @typedef {import("./api.js").Rights} Rights */

/** The most requests for one range. Each returns up to 100 locks. */
const SEARCHES_MAX = 20;
const STUCK_ADVICE =
  'To free a lock, stop its holder, or see "A lock is stuck" in docs/operations/troubleshooting.md.';

const FRAME = {
  name: "locks",
  header: () => [element("h2", {}, "Locks")],
  titles: ["Lock", "Position", "Value", "User", "In the queue since", "Fencing token", "Expires in"],
};

/** @param {Rights} rights @param {AbortSignal} signal */
export async function drawLocks(rights, signal) {
  const seesAll = rights.mayReadAll("");
  const { locks, isWhole } = await readableLocks(rights, signal);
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
  if (!isWhole) note = "There are more locks than this list shows.";
  const advice = rows.length === 0 ? "" : ` ${STUCK_ADVICE}`;
  drawTable(FRAME, rows, [note, advice]);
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
  // A permission for a single key cannot cover a lock's queue.
  const ranges = rights.readableRanges.filter(({ start, end }) => end !== `${start}\0`);
  const found = await Promise.all(ranges.map((range) => locksIn(range, signal)));
  return { locks: found.flatMap(({ locks }) => locks), isWhole: found.every(({ isWhole }) => isWhole) };
}

/** @param {{ start: string, end: string }} range @param {AbortSignal} signal */
async function locksIn({ start, end }, signal) {
  /** @type {any[]} */
  const locks = [];
  for (let searches = 1, cursor; ; searches++) {
    /** @type {any} */
    const page = await ask("locks", { start: start || undefined, end: end || undefined, cursor }, { signal });
    locks.push(...page.locks);
    ({ cursor } = page);
    if (cursor === undefined || searches === SEARCHES_MAX) return { locks, isWhole: cursor === undefined };
  }
}
