import { bytesOfText, shown } from "./bytes.js";
import { element } from "./elements.js";
import { dateTime } from "./words.js";

/** The time and author of a change. Null means unknown. @typedef {{ time: string | null, author: string | null, isExpiry: boolean }} Stamp */

/** @param {Stamp} stamp */
export function timeNode({ time }) {
  if (time === null) return element("i", { class: "faint" }, "unknown time");
  return element("time", { datetime: time, title: time }, dateTime(new Date(time)));
}

/** A user's name is styled differently from the page's own words, so that no name can imitate them. @param {Stamp} stamp */
export function authorNode({ author, isExpiry }) {
  if (author !== null) return element("bdi", { class: "author data" }, shown(bytesOfText(author)));
  return element("i", { class: "faint" }, isExpiry ? "lease expiry" : "unknown author");
}

/** @param {{ kind: string, keyVersion?: number }} change @param {Stamp} stamp */
export function verbOf({ kind, keyVersion }, { isExpiry }) {
  if (kind === "retype") return "retyped";
  if (kind === "delete") return isExpiry ? "expired" : "deleted";
  return keyVersion === 1 ? "created" : "changed";
}
