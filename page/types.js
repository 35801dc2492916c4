import { ask, unless } from "./api.js";
import { element } from "./elements.js";
import { differences } from "./values.js";

/* The types that values have in a document. The server works them out. */

/** @typedef {"string" | "number" | "boolean" | "null" | "json"} ValueType */
/** @typedef {{ type?: ValueType, hasMarks: boolean, holdsMarks?: boolean, conflict?: object }} Typing */
/** @typedef {{ value: string | undefined, type?: ValueType | undefined }} TypedValue */

/** @type {Typing} */
export const UNTYPED = { hasMarks: false };

/** @param {ValueType} type */
export function typeName(type) {
  return type === "json" ? "list or object" : type;
}

/** @param {string} key @param {number} [revision] @param {AbortSignal} [signal] @returns {Promise<Typing>} */
export async function fetchTyping(key, revision, signal) {
  if (revision === 0) return UNTYPED;
  return (await ask("types/", { key, revision }, signal && { signal }).catch(unless("COMPACTED"))) ?? UNTYPED;
}

/** Returns the types of a key before and after a revision, if its directory has marks. @param {string} key @param {number} revision */
export async function typesAround(key, revision) {
  const sides = await Promise.all([fetchTyping(key, revision - 1), fetchTyping(key, revision)]);
  return sides.some(({ hasMarks }) => hasMarks) ? sides.map(({ type }) => type) : [];
}

/** Shows a change of a value, and of its type if that is known. @param {TypedValue} before @param {TypedValue} after */
export function typedDifferences(before, after) {
  const shownValue = (/** @type {TypedValue} */ { value, type }) => (type === "null" ? "null" : value);
  const made = differences(shownValue(before), shownValue(after));
  const names = [...new Set([before.type, after.type])].flatMap((type) => (type ? typeName(type) : []));
  if (names.length === 1) made.append(element("small", {}, `Type: ${names[0]}`));
  if (names.length === 2)
    made.append(element("small", { class: "warning" }, `The type changes from ${names[0]} to ${names[1]}.`));
  return made;
}
