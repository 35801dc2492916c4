import { field } from "./bytes.js";
import { element } from "./elements.js";
import { counted } from "./words.js";

/** @typedef {import("./stamps.js").Stamp & { revision: number, changes: unknown[] }} LogEntry */

/** A batch has at least this many keys, unless it is the last one or its values are large. */
const BATCH_KEYS_MIN = 50;
const BATCH_GAP_MS = 5_000;

/**
 * A note on adjacent revisions that seem to be the batches of one import, copy or deletion. The store does not record
 * that they belong together, so this is inferred from their sizes, authors and times.
 */
export class BulkNote {
  node = element("li", { class: "bulk" });

  /** @param {LogEntry} newest */
  constructor(newest) {
    this.newest = newest;
    this.oldest = newest;
    this.changeCount = newest.changes.length;
  }

  /** Adds the next older revision if it belongs to the same change, and returns whether it does. @param {LogEntry} older */
  add(older) {
    const { oldest } = this;
    const isClose =
      older.time === null || oldest.time === null
        ? oldest.revision - older.revision <= oldest.changes.length
        : Date.parse(oldest.time) - Date.parse(older.time) <= BATCH_GAP_MS;
    const isBatch = older.changes.length >= BATCH_KEYS_MIN && !older.isExpiry && !oldest.isExpiry;
    // The last batch may be small, and then looks like any write that follows a bulk change.
    const isRelated =
      oldest.changes.length >= BATCH_KEYS_MIN ||
      topLevelOf(oldest.changes[0]) === topLevelOf(older.changes.at(-1));
    if (!isBatch || !isClose || !isRelated || older.author !== oldest.author) return false;
    this.oldest = older;
    this.changeCount += older.changes.length;
    this.node.replaceChildren(
      `Revisions ${older.revision} to ${this.newest.revision} look like the batches of one bulk change, with ${counted(this.changeCount, "key")}. `,
      ...rollbackAdvice("To reverse them together with all later changes", older.revision),
    );
    return true;
  }
}

/** Returns the first level of a changed key, or "" if it has none. @param {unknown} change */
function topLevelOf(change) {
  const key = field(change, "key");
  return key.slice(0, key.indexOf("/", 1) + 1);
}

/** Returns a sentence with the command that restores keys to their state before a revision. @param {string} purpose @param {number} revision */
export function rollbackAdvice(purpose, revision) {
  const command = element(
    "code",
    { class: "data" },
    `kv_client rollback --prefix PREFIX --to ${revision - 1}`,
  );
  return [`${purpose}, run `, command, " with the prefix of the keys."];
}
